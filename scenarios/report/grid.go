package report

import "html/template"

// Grid is a table of access decisions.
type Grid struct {
	Name string
}

// gridScript runs on every page that has a grid.
const gridScript = ``

// gridFuncs are the functions that grid.gohtml uses.
func gridFuncs() template.FuncMap { return nil }
