package growth

import (
	"fmt"
	"strings"
)

// shape is one way in which an input can be large.
type shape struct {
	name     string
	unit     string // follows the size in the table
	generate func(n int) files
	setup    string // shell commands that prepare the input, and are not measured; see rowScript
}

// files maps relative paths to their content.
type files map[string]string

// each repeats a template for i from 0 to n-1. It replaces {i} by that number, and {net} by two bytes of an address.
// {team} is the same for ten numbers in a row.
func each(n int, template string) string {
	format := strings.NewReplacer("%", "%%", "{i}", "%[1]d", "{net}", "%[2]d.%[3]d", "{team}", "%[4]d").Replace(template)
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i, i/250, i%250+1, i/10)
	}
	return text.String()
}

// joined is like each, with commas between the items.
func joined(n int, template string) string { return strings.TrimSuffix(each(n, template+","), ",") }

// withSetup returns the shape with more commands in its setup.
func (s shape) withSetup(commands string) shape {
	s.setup += "\n" + commands
	return s
}
