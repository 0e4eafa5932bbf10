package jvm

import (
	"regexp"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// memoryOption matches sizes, switches and numbers. Options with other values can hold paths, commands and secrets.
var memoryOption = regexp.MustCompile(`^-X(m[xsn]|ss)\d+[kKmMgGtT]?$|^-XX:([+-]\w+|\w+=[\d.]+[kKmMgGtT]?)$`)

var maxHeapSetting = regexp.MustCompile(`^(?:-Xmx|-XX:MaxHeapSize=)(.+)$`)

func memoryOptions(options []string) []string {
	return slices.DeleteFunc(slices.Clone(options), func(option string) bool { return !memoryOption.MatchString(option) })
}

// maxHeapOption is the value of the last option that sets the maximum heap; 0 if there is none.
func maxHeapOption(options []string) int64 {
	for _, option := range slices.Backward(options) {
		match := maxHeapSetting.FindStringSubmatch(option)
		if match == nil {
			continue
		}
		size, _ := textfmt.ParseBytes(match[1]) // 0 for a hexadecimal size, which the counters give
		return size
	}
	return 0
}
