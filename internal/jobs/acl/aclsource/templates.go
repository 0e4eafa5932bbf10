package aclsource

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
)

// This file finds the files that another tool completes before they are applied.

var (
	// placeholder does not match the variables of Kafka's config providers, such as ${file:/path:key}.
	placeholder = regexp.MustCompile(`\{\{|<%|\$\{[^:}]+(:?[-=?][^}]*)?\}|\$\(\w+\)|\$[A-Za-z_]\w`)
	accessKey   = regexp.MustCompile(filekind.AccessKeys)
)

// checkPlaceholder makes a gap of a file of a directory or a repository, if one of the values that were read from a line has a placeholder.
// It returns the message about that value, or "".
func (r *reader) checkPlaceholder(in *input, line int, values ...string) string {
	mayBeRendered := in.isFromDirectory() || r.options.hasBase
	for _, value := range values {
		hasOne := strings.ContainsAny(value, "${<") && placeholder.MatchString(value) // the first test is much faster
		if !hasOne || !mayBeRendered {
			continue
		}
		message := fmt.Sprintf("%s: %.100q has a placeholder: review the rendered files", in.place(max(line, 1)), value)
		if len(in.file().gaps) == 0 {
			in.hasUnreadParts = true
			in.file().gaps = append(in.file().gaps, gap{message: message})
		}
		return message
	}
	return ""
}

// checkTemplates makes gaps of the placeholders in ACLs and KafkaUsers, and of the templates of a broker's settings.
func (r *reader) checkTemplates() {
	files := r.byPath()
	for _, in := range r.inputs {
		mayBeTemplate := slices.Contains([]filekind.Kind{filekind.Unknown, filekind.Manifest, filekind.Compose}, in.kind)
		if mayBeTemplate && in.hasUnreadParts && filekind.MentionsSettings(string(in.text)) {
			r.checkPlaceholder(in, 1, placeholder.FindString(string(in.text)))
		}
	}
	for i := range r.Entries {
		if e := &r.Entries[i]; files[e.File] != nil {
			if message := r.checkPlaceholder(files[e.File], e.Line, e.Name, e.Principal, e.Host); message != "" {
				r.indexUnread(files[e.File], gap{message: message, text: e.Principal, isOpaque: placeholder.MatchString(e.Principal)})
			}
		}
	}
	for _, user := range r.kubernetes.users {
		r.checkPlaceholder(user.file, user.line, user.name, user.namespace, user.cluster, user.authentication)
	}
}

// adviseHelm replaces the error of a file in a Helm chart, whose format only the chart's templates know.
func (r *reader) adviseHelm(in *input, err error) error {
	isChart := func(chart *input) bool { return strings.HasPrefix(in.location, filepath.Dir(chart.location)+"/") }
	if err == nil || in.kind == filekind.Script || !slices.ContainsFunc(r.byName["Chart.yaml"], isChart) {
		return err
	}
	return fmt.Errorf("%s: the ACLs of a Helm chart are not read: review the output of helm template", in.name())
}
