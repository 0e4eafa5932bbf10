// Package filekind classifies a file by its name and text, to decide whether it can affect access to Kafka.
//
// A file counts as harmless only if its kind is recognized, by its name or by a key that only one kind of program has. Any
// other file is [Unknown]. A keyword can show that a file of a harmless kind concerns access after all. Beside a file whose
// ACLs were not read, only a [Document] is harmless.
package filekind

import (
	"bytes"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/filenames"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Kind is a kind of file.
type Kind int

// The kinds.
const (
	Unknown     Kind = iota // some tool may derive access from it
	Document                // documentation, a picture, a log or a backup
	Source                  // the code of a program
	OtherConfig             // a build file, a schema, or the settings of a program that is not a broker
	Variables               // an environment file
	Runner                  // has commands, but is no shell script: a Makefile, a Dockerfile or a CI workflow
	Credentials             // a key, a certificate, a store or a JAAS file
	Overlay                 // changes other files: Kustomize files, and the values of a Helm chart
	Script
	Compose
	Manifest // Kubernetes resources
	Lab
	ACLs     // in a format of package aclfile, or of a tool that is not supported
	Settings // may be a broker's configuration
)

// HeadBytes is how much of a file tells its kind.
const HeadBytes = kubefile.HeadBytes

var (
	labKey        = regexp.MustCompile(`(?m)^(nodes|subnets):`)
	labContent    = regexp.MustCompile(`(?m)\bkind: *["']?(broker|kafka)\b|^(acls|acl-file|brokers|steps):`)
	kindKey       = regexp.MustCompile(`(?m)^kind:`)
	resourceKey   = regexp.MustCompile(`(?m)^[\s{-]*["']?apiVersion["']? *: *["']?([\w.-]+\\?/|v1|\{\{)|\bkind["']? *: *["']?Kafka(User|NodePool)?\b`)
	servicesKey   = regexp.MustCompile(`(?m)^["']?services["']?:`)
	serviceField  = regexp.MustCompile(`\b(image|build|extends|environment|env_file|command|entrypoint|ports|volumes)["']?:`)
	kustomizeText = regexp.MustCompile(`(?m)^apiVersion: *["']?kustomize\.config|^kind: *Kustomization|^patches\w*:` +
		`|\A(\s*(#.*|---)\n)*[-\s[{"]*(op|path)"?: *"?(add|remove|replace|/spec)`)
	ksmUsers = regexp.MustCompile(`(?m)users:\s*\n\s+\S+:\s*\n\s+(topics|groups|clusters|transactional_ids):`)
)

// Of returns the kind of a file in a directory. name is its path there, with slashes.
func Of(name string, text []byte) Kind {
	head := text[:min(len(text), HeadBytes)]
	switch {
	case IsDocument(name):
		return Document
	case IsBinary(head) && aclName.MatchString(name):
		return ACLs // so that the reader says how to save it
	case IsBinary(head) && credentialName.MatchString(name):
		return Credentials
	case IsBinary(head):
		return Unknown
	case filenames.IsSource(name):
		return Source
	case aclscript.Is(name, text):
		return Script
	case IsKustomize(name, head):
		return Overlay
	}
	if kind := OfContent(name, text); kind != Unknown {
		return kind
	}
	return WithoutSettings(name, head)
}

// OfContent returns the kind of a file that a reader exists for, and otherwise [Unknown].
func OfContent(name string, text []byte) Kind {
	head := text[:min(len(text), HeadBytes)]
	isRunner := filenames.IsRunner(name)
	switch {
	case aclscript.Is(name, text):
		return Script
	case resourceKey.Match(head) && !isRunner:
		return Manifest
	case isLab(head):
		return Lab
	case isCompose(name, head) && !isRunner:
		return Compose
	case isRunner && lineOf(string(head), aclCommand) == 0: // "acls:" is a target or a job there
		return Unknown
	case HasACLs(head), ksmUsers.Match(head):
		return ACLs
	}
	hasColumns := hasACLColumns(head)
	noFiles := func(string) error { return fs.ErrNotExist }
	if lineOf(string(head), settingKey) > 0 && (!hasColumns || serverconfig.IsBrokerFile("", text, noFiles)) {
		return Settings
	}
	if hasColumns || bytes.Contains(text[len(head):], []byte("KafkaUser")) {
		return ACLs
	}
	return Unknown
}

// WithoutSettings returns the kind of a text file that has neither ACLs nor a broker's configuration.
func WithoutSettings(name string, text []byte) Kind {
	switch {
	case filenames.IsRunner(name):
		return Runner
	case helmName.MatchString(name):
		return Overlay
	case credentialName.MatchString(name), bytes.HasPrefix(text, []byte("-----BEGIN ")):
		return Credentials
	case variablesName.MatchString(name):
		return Variables
	case otherConfigName.MatchString(name), applicationName.MatchString(name), otherConfigText.Match(text), len(bytes.TrimSpace(text)) == 0:
		return OtherConfig
	}
	return Unknown
}

// IsDocument reports whether the name alone makes a file a [Document].
func IsDocument(name string) bool { return filenames.IsDocument(name) }

// IsNamedForACLs reports whether a file of data has "acl" as a word of its name.
func IsNamedForACLs(name string) bool { return aclName.MatchString(name) }

// IsBinary reports whether a file is not text.
func IsBinary(head []byte) bool {
	return bytes.IndexByte(head, 0) >= 0 && !bytes.HasPrefix(head, []byte("#!"))
}

// IsKustomize reports whether a file is a Kustomization or a JSON patch.
func IsKustomize(name string, head []byte) bool {
	const firstKeys = 16 << 10
	return filenames.IsKustomization(name) || kustomizeText.Match(head[:min(len(head), firstKeys)])
}

func isLab(head []byte) bool {
	return labKey.Match(head) && labContent.Match(head) && !kindKey.Match(head)
}

func isCompose(name string, head []byte) bool {
	listsServices := servicesKey.Match(head) || composeName.MatchString(name) || container.IsComposeJSON(head)
	return listsServices && serviceField.Match(head)
}

// hasACLColumns reports whether a text has the words of a table or a list of ACLs.
func hasACLColumns(head []byte) bool {
	text := strings.ToLower(WithoutComments(string(head)))
	for _, words := range [][]string{{"operation"}, {"principal", "user:"}, {"resource", "pattern"}, {"allow", "deny", "permission"}} {
		if !slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) }) {
			return false
		}
	}
	return true
}
