package acls

import (
	"bufio"
	"html/template"
	"io"

	"github.com/brokerlab/brokerlab/broker/acl/audit"
)

const matrixPage = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>Who may do what, from where</title>
<style>body{font-family:sans-serif;margin:2em}table{border-collapse:collapse;margin-top:1em}
th,td{border:1px solid #bbb;padding:.3em .6em;text-align:left;vertical-align:top}th{position:sticky;top:0;background:#eee}
.none td,.earlier td{color:#666}.warning{color:#a00}</style></head><body>
<h1>Who may do what, from where</h1><p>ACLs of {{.From}}</p>
{{range .Warnings}}<p class="warning">Warning: {{.}}</p>
{{end}}<ul>{{range .Notes}}<li>{{.}}</li>{{end}}</ul>
<label>Show entries that contain <input id="filter" type="search"></label>
<p id="filtered" hidden>Hidden entries still apply: a prefix, an exception to it, or "anybody else" may cover the name that you look for.</p>
<table><thead><tr><th>Principal</th><th>Resource</th><th>Allowed</th><th>From</th></tr></thead>
{{range .Entries}}<tbody>{{$rows := rows .}}{{$e := .}}{{range $i, $row := $rows}}<tr{{if .Earlier}} class="earlier"{{else if not .Allowed}} class="none"{{end}}>` +
	`{{if eq $i 0}}<td rowspan="{{len $rows}}">{{principal $e.Principal}}</td><td rowspan="{{len $rows}}">{{resources $e.Resources}}</td>{{end}}` +
	`<td>{{if .Earlier}}before Kafka 4.4: {{end}}{{range .Allowed}}{{.}} {{else}}nothing{{end}}</td><td>{{range .Ranges}}{{.}}<br>{{end}}</td></tr>{{end}}</tbody>
{{end}}</table>
<script>
document.getElementById("filter").addEventListener("input", event => {
  const text = event.target.value.trim().toLowerCase();
  document.getElementById("filtered").hidden = text === "";
  for (const entry of document.querySelectorAll("tbody")) entry.hidden = !entry.textContent.toLowerCase().includes(text);
});
</script></body></html>
`

// pageRow is one grant of an entry, or the lack of any.
type pageRow struct {
	audit.Grant

	Earlier bool // before Kafka 4.4
}

func pageRows(e audit.Entry) []pageRow {
	var rows []pageRow
	add := func(grants []audit.Grant, earlier bool) {
		if len(grants) == 0 {
			rows = append(rows, pageRow{Earlier: earlier})
		}
		for _, g := range grants {
			rows = append(rows, pageRow{g, earlier})
		}
	}
	add(e.Grants, false)
	if e.Differs {
		add(e.Before44, true)
	}
	return rows
}

func printMatrixPage(out io.Writer, m *matrixReport, from string, warnings []string) error {
	page, err := template.New("matrix").Funcs(template.FuncMap{"principal": principalText, "resources": resourcesText, "rows": pageRows}).Parse(matrixPage)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(out)
	if err := page.Execute(w, map[string]any{"From": from, "Warnings": warnings, "Notes": m.Notes(), "Entries": m.Entries}); err != nil {
		return err
	}
	return w.Flush()
}
