package container

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/base/yamltext"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// project is the Compose files that are being read.
type project struct {
	scope

	name, dir string                  // of the file that was asked for
	check     func(path string) error // may be nil
	files     []types.ConfigFile
	places    map[[2]string]Variable // by service or "", and by NAME=value or NAME
	envFiles  []string
	scanned   map[string]bool
	size      int // of the files, with aliases expanded
}

var (
	defaultName = regexp.MustCompile(`\A(docker-)?compose\.ya?ml\z`)
	// templateValue is the placeholder of a template engine, which YAML would take for a mapping.
	templateValue = regexp.MustCompile(`(?m)^([ \t]*(?:-|[\w.-]+:) +)(\{\{[^'\n]*)$`)
	errWrongType  = errors.New("a field has the wrong type; docker compose config names it")
	quotedValue   = regexp.MustCompile("(?s) `.*|map\\[.*|\\[\\]interface.*")
)

// IsComposeJSON reports whether a text is a JSON object with services, as docker compose config --format json prints it.
// The rest of the text may be damaged.
func IsComposeJSON(text []byte) bool {
	d := jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowInvalidUTF8(true))
	if token, err := d.ReadToken(); err != nil || token.Kind() != '{' || !bytes.Contains(text, []byte(`"services"`)) {
		return false
	}
	for d.PeekKind() == '"' {
		if key, err := d.ReadToken(); err == nil && key.String() == "services" {
			return d.PeekKind() == '{'
		}
		if d.SkipValue() != nil {
			return false
		}
	}
	return false
}

// fileNames lists the files that docker compose merges in the project's directory, if they include the one that was asked for.
func (p *project) fileNames() []string {
	own := filepath.Base(p.name)
	if listed, set := p.get("COMPOSE_FILE"); set {
		separator, _ := p.get("COMPOSE_PATH_SEPARATOR")
		if names := strings.Split(listed.Value, cmp.Or(separator.Value, ":")); slices.ContainsFunc(names, p.isOwn) {
			return names
		}
		return []string{own}
	}
	for _, name := range []string{"compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"} {
		if defaultName.MatchString(own) && p.exists(name) {
			return []string{own, name}
		}
	}
	return []string{own}
}

// exists reports whether a file is there, and check does not say otherwise.
func (p *project) exists(name string) bool {
	if p.check != nil && errors.Is(p.check(p.path(name)), fs.ErrNotExist) {
		return false
	}
	_, err := os.Stat(p.path(name))
	return err == nil
}

func (p *project) isOwn(name string) bool { return p.path(name) == p.path(filepath.Base(p.name)) }

func (p *project) path(name string) string {
	if !filepath.IsAbs(name) {
		name, _ = filepath.Abs(filepath.Join(p.dir, name))
	}
	return name
}

// shown is the name of a file of the project in messages.
func (p *project) shown(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(filepath.Dir(p.name), name)
}

func (p *project) read(name string) (string, error) {
	if p.Accept(name) {
		return p.Load(context.Background(), name)
	}
	content, err := javaprops.ReadFile(p.path(name))
	return textfile.Text(content), err
}

// scan checks a Compose file's syntax and size, and notes the places of its entries, which compose-go does not keep.
func (p *project) scan(name, text string) error {
	p.scanned[p.path(name)] = true
	for document, mistake := range yamltext.Documents([]byte(text)) {
		if mistake != nil {
			return fmt.Errorf("%s:%d: invalid Compose file: %s", p.shown(name), mistake.Line, mistake.Reason)
		}
		if err := p.walk(name, document, nil); err != nil {
			return err
		}
	}
	return nil
}

// walk scans a node, and the files that extends names in it. keys are the mappings' keys on the way to it.
func (p *project) walk(file string, n *yaml.Node, keys []string) error {
	const nodeSize, copySize, maxDepth = 256, 128 << 10, 100
	n = cmp.Or(n.Alias, n)
	if p.size += nodeSize + len(n.Value); n.Kind == yaml.DocumentNode || n.Value == "extends" {
		p.size += copySize
	}
	if p.size > maxExpanded || len(keys) > maxDepth {
		return fmt.Errorf("%s: the Compose file is too large with its aliases, documents and extends (limit: 16 MiB)", p.shown(file))
	}
	if len(keys) == 4 && keys[0] == "services" && keys[2] == "environment" && n.Kind != yaml.ScalarNode {
		return fmt.Errorf("%s:%d: environment: a value must be text; put it in quotes", p.shown(file), n.Line)
	}
	if len(keys) == 4 && keys[2] == "extends" && keys[3] == "file" && n.Value != "" {
		base := filepath.Join(map[bool]string{false: filepath.Dir(file)}[filepath.IsAbs(n.Value)], n.Value)
		if text, err := p.read(base); !p.scanned[p.path(base)] && !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(err, p.scan(base, text))
		}
	}
	service := strings.Join(keys[:min(len(keys), 2)], ".")
	for i, child := range n.Content {
		entry, text, below := child, cmp.Or(child.Alias, child).Value, keys
		if n.Kind == yaml.MappingNode && i%2 == 1 && n.Content[i-1].Value != "<<" {
			entry = n.Content[i-1]
			text, below = entry.Value+"="+text, append(slices.Clip(keys), entry.Value)
		}
		name, _, _ := strings.Cut(text, "=")
		for _, key := range [][2]string{{service, text}, {"", text}, {service, name}} {
			p.places[key] = Variable{File: p.shown(file), Line: entry.Line}
		}
		if err := p.walk(file, child, below); err != nil {
			return err
		}
	}
	return nil
}

// place returns a variable with the place of a service's entry. An entry of a service that it extends has the same text.
func (p *project) place(service, name, value string) Variable {
	service, text := "services."+service, name+"="+value
	v := cmp.Or(p.places[[2]string{service, text}], p.places[[2]string{"", text}], p.places[[2]string{service, name}], Variable{File: p.name, Line: 1})
	v.Name = name
	return v
}

// merge returns the merged files, without replacing variables.
func (p *project) merge(extend bool) (model map[string]any, err error) {
	defer func() {
		if recover() != nil { // compose-go relies on its schema, which would refuse a file for any unknown field
			err = errWrongType
		}
		if err != nil {
			err = YAMLError(p.name+": invalid Compose file", err)
		}
	}()
	model, err = loader.LoadModelWithContext(context.Background(), types.ConfigDetails{WorkingDir: p.path("."), ConfigFiles: p.files}, func(o *loader.Options) {
		o.SkipValidation, o.SkipInterpolation, o.SkipNormalization, o.SkipDefaultValues, o.SkipInclude = true, true, true, true, true
		o.SkipExtends, o.ResolvePaths = !extend, false
		o.ResourceLoaders = append(o.ResourceLoaders, p)
		o.SetProjectName("project", true)
	})
	if _, ok := model["services"]; !ok && err == nil { // version 1 has its services at the top
		p.files = []types.ConfigFile{{Filename: p.name, Config: map[string]any{"services": model}}}
		return p.merge(extend)
	}
	return model, err
}

// Accept takes the files that check refuses, so that they get the error of Load and compose-go does not open them.
func (p *project) Accept(name string) bool                          { return p.check != nil && p.check(p.path(name)) != nil }
func (p *project) Dir(string) string                                { return p.dir }
func (p *project) Load(_ context.Context, n string) (string, error) { return "", p.check(p.path(n)) }

// YAMLError is an error in a YAML file, without a value that may be a password.
func YAMLError(name string, err error) error {
	return fmt.Errorf("%s: %s", name, quotedValue.ReplaceAllString(err.Error(), ""))
}
