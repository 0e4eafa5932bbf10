// Package filenames tells from its path alone that a file of a repository is no manifest or configuration. Paths have
// slashes, and are relative to the directory that is being read.
package filenames

import (
	"regexp"
	"strings"
)

// Pattern returns a regular expression that matches the paths that end in one of the extensions or names, ignoring
// case. Both parameters are lists of regular expressions, separated by white space.
func Pattern(extensions, names string) *regexp.Regexp {
	either := func(patterns string) string { return "(" + strings.Join(strings.Fields(patterns), "|") + ")" }
	return regexp.MustCompile(`(?i)\.` + either(extensions) + `$|(^|/)` + either(names) + `$`)
}

//nolint:gochecknoglobals // compiled patterns, which never change
var (
	documentName = Pattern(
		`md mdx markdown rst adoc asciidoc html? pdf docx? pptx? drawio excalidraw puml mmd log bak orig disabled swp
		svg png jpe?g gif webp ico mp4 mov woff2? ttf eot class pyc iml avro parquet`,
		`(readme[^/.]*|licen[cs]e|copying|notice|changelog|authors|contributors|maintainers|(code)?owners|todo|notes)(\.txt)?
		\.git(ignore|attributes|keep) \.keep \.ds_store \.editorconfig (gradle|maven)-wrapper\.jar .*~
		\.(idea|vscode|settings|gradle)/.* \.github/(issue|pull_request)_template/.*`)
	sourceName = Pattern(
		`go java kts? scala groovy gradle sbt clj py ipynb rb php [cm]?js jsx tsx? vue svelte rs [ch] cc [ch]pp cs fs swift exs? erl lua
		s?css less k?sql proto avsc avdl thrift graphql`,
		`(mvnw|gradlew)(\.cmd|\.bat)?`)
	runnerName = Pattern(
		`mk ps1 dockerfile`,
		`(gnu)?makefile (docker|container|jenkins)file[^/]* (just|tilt|vagrant|proc)file (taskfile|skaffold|\.gitlab-ci|\.travis)\.ya?ml
		(azure|bitbucket)-pipelines\.ya?ml \.(github/(workflows|actions)|circleci)/.*\.ya?ml devcontainer\.json`)
)

var (
	scriptName      = regexp.MustCompile(`(?i)\.(sh|bash|ksh|zsh|bat|cmd)$`)
	kustomizeName   = regexp.MustCompile(`(?i)(^|/)kustomization(\.ya?ml)?$`)
	hiddenDirectory = regexp.MustCompile(`(^|/)\.[^/]*/`)
)

// IsDocument reports whether a file is documentation, a picture, a log or a backup.
func IsDocument(path string) bool { return documentName.MatchString(path) }

// IsSource reports whether a file is the code of a program.
func IsSource(path string) bool { return sourceName.MatchString(path) }

// IsRunner reports whether a file has commands, but is no script: a Makefile, a Dockerfile or a CI workflow.
func IsRunner(path string) bool { return runnerName.MatchString(path) }

// IsScript reports whether a file has the extension of a shell script.
func IsScript(path string) bool { return scriptName.MatchString(path) }

// IsKustomization reports whether a file is the one that Kustomize starts from.
func IsKustomization(path string) bool { return kustomizeName.MatchString(path) }

// IsInHiddenDirectory reports whether a directory on the path begins with a dot.
func IsInHiddenDirectory(path string) bool { return hiddenDirectory.MatchString(path) }
