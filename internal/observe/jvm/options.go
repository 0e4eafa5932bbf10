package jvm

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// memoryOption matches sizes, switches and numbers. Options with other values can hold paths, commands and secrets.
var memoryOption = regexp.MustCompile(`^-X(m[xsn]|ss)\d+[kKmMgGtT]?$|^-XX:([+-]\w+|\w+=[\d.]+[kKmMgGtT]?)$`)

var maxHeapSetting = regexp.MustCompile(`^(?:-Xmx|-XX:MaxHeapSize=)(\d+)([kKmMgGtT]?)$`)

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
		size, _ := strconv.ParseInt(match[1], 10, 64) // the JVM has accepted it
		return size << (10 * slices.Index([]string{"", "k", "m", "g", "t"}, strings.ToLower(match[2])))
	}
	return 0
}
