package report

import (
	"crypto/sha256"
	"encoding/base64"
	"html/template"
)

// Search is a field above the tables of a [Section]. It hides the rows that do not contain its text, ignoring case.
type Search struct {
	Label string
	Note  string // shown while the field is not empty
}

// searchScript runs every search field of a page. It is the only script that the page's content security policy allows.
const searchScript = `
for (const section of document.querySelectorAll(".searchable")) {
  const field = section.querySelector("input");
  const filter = () => {
    const text = field.value.trim().toLowerCase();
    section.querySelector(".searching").hidden = text === "";
    for (const row of section.querySelectorAll("tbody tr")) {
      row.hidden = ![...row.cells].some(cell => cell.textContent.toLowerCase().includes(text));
    }
  };
  field.addEventListener("input", filter);
}
`

// searchFuncs gives a page's template the script and its hash. The hash is empty for a page without a search field.
func (p *Page) searchFuncs() template.FuncMap {
	hash := ""
	for i := range p.Sections {
		if p.Sections[i].Search != nil {
			sum := sha256.Sum256([]byte(searchScript))
			hash = "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
		}
	}
	return template.FuncMap{"scriptHash": func() string { return hash }, "script": func() template.JS { return searchScript }}
}
