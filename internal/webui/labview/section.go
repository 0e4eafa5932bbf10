//go:build linux

package labview

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/netlab"
)

//go:embed lab.gohtml
var pageText string

// Section is the lab's part of the page. It belongs to the goroutine that samples.
type Section struct {
	name string
	page *template.Template
	last *reading // nil until the lab has been read
}

// NewSection returns the section for the lab of that name.
func NewSection(name string) *Section {
	return &Section{name: name, page: template.Must(template.New("lab").Funcs(template.FuncMap{"join": strings.Join}).Parse(pageText))}
}

// Render reads the lab and draws it. A lab that cannot be read is drawn as it was last, marked as stale.
func (s *Section) Render(ctx context.Context, _ *observe.Sample) (template.HTML, error) {
	return s.draw(read(ctx, s.name))
}

// draw renders the lab as HTML, and remembers r as the last good reading. If readErr is set, it renders the previous
// good reading instead, marked as stale.
func (s *Section) draw(r *reading, readErr error) (template.HTML, error) {
	p := &picture{Name: s.name}
	if readErr == nil {
		s.last = r
	}
	if s.last != nil {
		p = s.last.picture()
	}
	if readErr != nil {
		p.Stale = true
		p.Problem = fmt.Sprintf("The lab cannot be read: %v.", readErr)
		if errors.Is(readErr, netlab.ErrNoLab) {
			p.Problem = "The lab is down."
		}
		if s.last != nil {
			p.Problem += " The picture is stale: it shows the lab at " + s.last.At.UTC().Format(time.TimeOnly) + " UTC."
		}
	}
	var text strings.Builder
	if err := s.page.Execute(&text, p); err != nil {
		return "", fmt.Errorf("draw lab %s: %w", s.name, err)
	}
	return template.HTML(text.String()), nil //nolint:gosec // html/template has escaped the text
}
