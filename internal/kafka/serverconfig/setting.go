package serverconfig

// Setting is the value of one property.
type Setting struct {
	Value   string // not trimmed; a part that is not known is written ${...}
	Where   string // "file:line"
	Line    int
	Unknown string // why the value is not known, or ""
	// Template is Value with its variables not replaced: see [container.Variable].
	Template    string
	InContainer string // the path of a store as its container has it; Value is the host's

	IsImageDefault bool // no variable sets it: it is a default of Bitnami's image
	FromDotEnv     bool // the value, or a part of it, is from a Compose project's .env or from an env_file

	lines string // see [javaprops.Entry]
}
