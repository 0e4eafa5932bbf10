package report

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"strconv"
	"time"
)

//go:embed *.gohtml
var pages embed.FS

//go:embed style.css
var style template.CSS

// Style is the style sheet of every report, for pages that should look the same.
func Style() template.CSS { return style }

// HTML is report.html.
func (r *Report) HTML() ([]byte, error) {
	var script template.JS
	if r.Grid != nil {
		script = gridScript
	}
	return fill("report.gohtml", r, script, template.FuncMap{"share": r.share(), "suites": r.suites, "broken": r.broken})
}

// fill executes the page of this name; script is the only one that its content security policy allows, and own are functions
// beside those that all pages have.
func fill(name string, data any, script template.JS, own template.FuncMap) ([]byte, error) {
	t, err := template.New(name).Funcs(template.FuncMap{
		"style":      Style,
		"script":     func() template.JS { return script },
		"scriptHash": func() string { return scriptHash(script) },
		"timeline":   Timeline.Chart,
		"latency":    latencyChart,
		"plot":       plotChart,
		"micros":     Micros,
		"mean":       func(us float64) string { return Micros(int64(us)) },
		"value":      func(v float64) string { return strconv.FormatFloat(v, 'g', 6, 64) },
		"seconds":    seconds,
		"time":       func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
	}).Funcs(own).Funcs(gridFuncs()).ParseFS(pages, name, "parts.gohtml", "grid.gohtml")
	if err != nil {
		return nil, fmt.Errorf("parse the page: %w", err)
	}
	var b bytes.Buffer
	if err := t.Execute(&b, data); err != nil {
		return nil, fmt.Errorf("render the page: %w", err)
	}
	return b.Bytes(), nil
}

// scriptHash is the source expression that allows script in a content security policy, or "" without a script.
func scriptHash(script template.JS) string {
	if script == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(script))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

func seconds(s float64) string {
	if s < 1 {
		return fmt.Sprintf("%.0f ms", s*1000)
	}
	return fmt.Sprintf("%.1f s", s)
}

// share returns a function that gives a spec's time in hundredths of the longest spec's.
func (r *Report) share() func(seconds float64) int {
	longest := 0.0
	for i := range r.Specs {
		longest = max(longest, r.Specs[i].Seconds)
	}
	return func(s float64) int {
		if longest == 0 {
			return 0
		}
		return int(100 * s / longest)
	}
}

// suite is the specs of one suite, in the order in which they ran.
type suite struct {
	Name  string
	Specs []*Spec
}

func (r *Report) suites() []*suite {
	var all []*suite
	by := map[string]*suite{}
	for i := range r.Specs {
		s := &r.Specs[i]
		if by[s.Suite] == nil {
			by[s.Suite] = &suite{Name: s.Suite}
			all = append(all, by[s.Suite])
		}
		by[s.Suite].Specs = append(by[s.Suite].Specs, s)
	}
	return all
}

// broken is the specs that failed, in the order in which they ran.
func (r *Report) broken() []*Spec {
	var all []*Spec
	for i := range r.Specs {
		if r.Specs[i].State == Failed {
			all = append(all, &r.Specs[i])
		}
	}
	return all
}
