package broker

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// readFile reads a server.properties file as Kafka does, and refuses a file of another kind.
func (l *loading) readFile(path string) error {
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	l.file = filepath.Base(path)
	file, err := serverconfig.ParseFile(l.file, content)
	if syntax, ok := errors.AsType[*javaprops.SyntaxError](err); ok && syntax.Line > 0 {
		return &PropertyError{Where: fmt.Sprintf("%s:%d", l.file, syntax.Line), Key: "syntax", Err: errors.New(syntax.Reason)}
	}
	if err != nil {
		return err
	}
	l.warnings = append(l.warnings, file.Warnings...)
	for _, e := range file.Entries {
		where := fmt.Sprintf("%s:%d", l.file, e.Line)
		switch {
		case e.Key != "":
			l.settings[e.Key] = setting{value: javaprops.Trim(e.Value), where: where, line: e.Line}
		case strings.Trim(e.Value, "=: ") != "": // not just a ruler
			l.warnings = append(l.warnings, where+": a line without a key has no effect")
		}
	}
	return nil
}

// afterAllLines is the line of the first override.
const afterAllLines = 1 << 30

// readOverrides lets key=value texts replace what the file says.
func (l *loading) readOverrides(overrides []string) {
	for i, o := range overrides {
		key, value, ok := strings.Cut(o, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			l.problems = append(l.problems, &PropertyError{Where: "-o", Key: o, Err: errors.New("expected key=value")})
			continue
		}
		l.settings[key] = setting{value: javaprops.Trim(value), where: "-o", line: afterAllLines + i}
	}
}
