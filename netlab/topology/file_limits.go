package topology

// FileLimits are the limits that a node's config-file states for its broker's process.
type FileLimits struct {
	Heap      FileLimit `json:"heap,omitzero"` // in bytes
	OpenFiles FileLimit `json:"openFiles,omitzero"`
}

// FileLimit is one of [FileLimits]. The zero value means that the file does not state it.
type FileLimit struct {
	Value  int64  `json:"value,omitempty"`
	Place  string `json:"place"`            // "file:line", or as much of that as is known
	WhyNot string `json:"whyNot,omitempty"` // why the node does not run with it; "" if it does
}

// IsApplied reports whether the file states the limit, and the node runs with it.
func (l FileLimit) IsApplied() bool { return l.Value > 0 && l.WhyNot == "" }
