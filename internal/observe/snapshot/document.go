package snapshot

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// document is the output of one command.
type document struct {
	name   string // the file, with the line if it has several documents
	rows   []row
	fields kafkalist.Fields
	listed bool // it has the key connections

	total  int
	errors []struct {
		NodeID         int32
		Address, Error string
	}
	sources   map[string]string
	processes []process
	filtered  int      // connections of the processes that have no row
	coverage  Coverage // zero in the lists of older releases
	filters   map[string]string
	recording bool
}

// incomplete says what the document lacks.
func (d *document) incomplete() []string {
	var all []string
	switch {
	case d.total > len(d.rows):
		all = append(all, fmt.Sprintf("%s has only %d of %d connections: list them without --limit", d.name, len(d.rows), d.total))
	case d.filtered > 0 && !d.recording:
		all = append(all, fmt.Sprintf("%s has only %d of %d connections: list them without filters", d.name, len(d.rows), len(d.rows)+d.filtered))
	case len(d.filters) > 0:
		all = append(all, d.name+" has only the connections that match a filter: list them without filters")
	}
	for _, e := range d.errors {
		broker := strings.TrimSpace("a broker " + e.Address)
		if e.NodeID >= 0 {
			broker = fmt.Sprintf("node %d", e.NodeID)
		}
		all = append(all, fmt.Sprintf("%s lacks connections of %s: %.300s", d.name, broker, e.Error))
	}
	return all
}

// complete sets what depends on the kind of the document.
func (d *document) complete() {
	kernel := d.recording || d.sources["principal"] == "unavailable"
	if d.fields = kafkalist.AgentFields; kernel {
		d.fields = kafkalist.SocketFields
	}
	for i := range d.rows {
		c, r := &d.rows[i], d.rows[i].fullRow
		c.KernelOnly = c.Principal == "" && (kernel || d.sources == nil && c.Listener == "")
		r.Process, r.Agent, r.Controller = d.sources != nil && r.Kernel != nil && r.ClientID == nil, r.ListenerName != "", c.Controller
		if d.recording {
			r.Opens = int64(c.Opens)
		}
		if r.ClientID != nil {
			d.fields = kafkalist.BrokerFields
		} else if r.Principal != "" {
			d.fields = max(d.fields, kafkalist.AgentFields)
		}
	}
}

// parser reads the documents of one file.
type parser struct {
	name    string
	text    []byte
	start   int // of the current document
	line    int // the number of line ends before start
	decoder *jsontext.Decoder
}

// advance moves start forward.
func (p *parser) advance(n int) {
	p.line += bytes.Count(p.text[p.start:p.start+n], []byte("\n"))
	p.start += n
}

// skipSpace moves to the next document, and reports whether there is one. Each of several joined files may have a byte order mark.
func (p *parser) skipSpace() bool {
	rest := p.text[p.start:]
	p.advance(len(rest) - len(bytes.TrimLeft(rest, " \t\r\n\ufeff")))
	return p.start < len(p.text)
}

// at puts the line of the first token from an offset of the current document before an error.
func (p *parser) at(offset int64, err error) error {
	rest := p.text[p.start+int(offset):]
	end := len(p.text) - len(bytes.TrimLeft(rest, " \t\r\n,:"))
	return fmt.Errorf("%s:%d: %w", p.name, 1+p.line+bytes.Count(p.text[p.start:end], []byte("\n")), err)
}

// document reads the document at start.
func (p *parser) document() (*document, error) {
	rest := p.text[p.start:]
	if rest[0] != '{' {
		return nil, p.at(0, fmt.Errorf("not a snapshot: want a JSON object, found other text: %s, without its standard error", source))
	}
	p.decoder = jsontext.NewDecoder(bytes.NewBuffer(rest), textfile.JSONOptions())
	d := &document{name: fmt.Sprintf("%s:%d", p.name, p.line+1)}
	if err := p.members(d); err != nil {
		return nil, err
	}
	if !d.listed {
		return nil, p.at(0, fmt.Errorf("not a snapshot: the object has no list of connections: %s", source))
	}
	d.applyProcesses()
	d.complete()
	p.advance(int(p.decoder.InputOffset()))
	return d, nil
}

// members reads an object from its opening brace to its closing one.
func (p *parser) members(d *document) error {
	if _, err := p.decoder.ReadToken(); err != nil {
		return p.invalid(err)
	}
	for {
		offset := p.decoder.InputOffset()
		key, err := p.decoder.ReadToken()
		switch {
		case err != nil:
			return p.invalid(err)
		case key.Kind() == '}':
			return nil
		}
		if err := p.member(d, key.String(), offset); err != nil {
			return err
		}
	}
}

func (p *parser) member(d *document, key string, offset int64) error {
	switch {
	case key == "connections":
		return p.rows(d, offset)
	case key == "groupBy", key == "groups":
		return p.at(offset, errors.New("not a snapshot: this is the output of --group-by, which has counts only: list the connections without it"))
	case key == "snapshots":
		return p.at(offset, errors.New("not a snapshot: this is the output of --snapshot: give the files that it was read from"))
	case key == "brokers" && p.decoder.PeekKind() == '[':
		return p.at(offset, errClosed) // even without rows
	}
	fields := map[string]any{
		"connections": nil, "total": &d.total, "errors": &d.errors, "sources": &d.sources, "processes": &d.processes,
		"coverage": &d.coverage, "filters": &d.filters, "recording": &d.recording,
	}
	var err error
	switch into, isKnown := fields[strings.ToLower(key)]; {
	case !isKnown:
		err = p.decoder.SkipValue()
	case key != strings.ToLower(key):
		return p.at(offset, fmt.Errorf("the key %q must be in lower case: %s", key, source))
	default:
		err = json.UnmarshalDecode(p.decoder, into)
	}
	if err != nil {
		return p.invalid(err)
	}
	return nil
}

func (p *parser) rows(d *document, offset int64) error {
	switch first, err := p.decoder.ReadToken(); {
	case err != nil:
		return p.invalid(err)
	case first.Kind() != '[':
		return p.at(offset, fmt.Errorf("not a snapshot: connections is not a list, as in the output of connections watch: %s", source))
	}
	for d.listed = true; p.decoder.PeekKind() != ']'; {
		offset = p.decoder.InputOffset()
		var given jsonRow
		if err := json.UnmarshalDecode(p.decoder, &given); err != nil {
			return p.invalid(err)
		}
		r, err := given.row()
		if err != nil {
			return p.at(offset, err)
		}
		r.fullRow = given.whole(&r.Connection)
		d.rows = append(d.rows, r)
	}
	if _, err := p.decoder.ReadToken(); err != nil {
		return p.invalid(err)
	}
	return nil
}

// invalid describes an error of the decoder in the current document.
func (p *parser) invalid(err error) error {
	text := p.text[p.start:]
	offset, mistake := textfile.JSONMistake(text, err)
	if _, isWrongValue := errors.AsType[*json.SemanticError](err); isWrongValue {
		mistake = fmt.Errorf("%w: %s", mistake, source)
	} else if errors.Is(err, jsontext.ErrDuplicateName) && p.decoder.StackDepth() == 1 {
		mistake = fmt.Errorf("%w: put the documents one after another, each in its own braces", mistake)
	}
	return fmt.Errorf("%s:%d: %w", p.name, p.line+textfile.LineAt(text, offset), mistake)
}
