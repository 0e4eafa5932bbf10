package kubefile

import (
	"encoding/json"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v4"
)

// Kubernetes reads YAML 1.1, which has these words for booleans.
var (
	trueWord  = regexp.MustCompile(`\A(y|Y|yes|Yes|YES|on|On|ON|true|True|TRUE)\z`)
	falseWord = regexp.MustCompile(`\A(n|N|no|No|NO|off|Off|OFF|false|False|FALSE)\z`)
)

// Value returns a scalar as an operator gets it, after kubectl has converted the YAML to JSON. Helm prints
// large numbers as 5.24288e+06, for example. A quoted scalar stays text. Any other node gives "".
func (n Node) Value() string {
	if !n.IsScalar() {
		return ""
	}
	return asInKubernetes(n.value)
}

func asInKubernetes(n *yaml.Node) string {
	isPlain := n.Style == 0
	switch {
	case isPlain && trueWord.MatchString(n.Value):
		return strconv.FormatBool(true)
	case isPlain && falseWord.MatchString(n.Value):
		return strconv.FormatBool(false)
	case n.ShortTag() != "!!int" && n.ShortTag() != "!!float":
		return n.Value
	}
	var number any
	if n.Decode(&number) != nil {
		return n.Value
	}
	text, err := json.Marshal(number)
	if err != nil { // JSON has no .inf
		return n.Value
	}
	return string(text)
}
