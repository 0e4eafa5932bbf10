package kubefile

import (
	"bytes"
	"encoding/binary"
	"slices"

	"go.yaml.in/yaml/v4"
)

// Packed is a compact encoding of a YAML tree without aliases, about as large as the tree's text. It drops comments
// and column numbers.
type Packed []byte

// pack encodes a tree, and adds linesAbove to its line numbers.
func pack(n *yaml.Node, linesAbove int) Packed {
	return bytes.Clone(appendNode(nil, n, linesAbove))
}

// appendNode appends the packed form of a tree to dst: the node's kind, style, line and number of children as varints,
// then its tag and value with their lengths, then its children.
func appendNode(dst []byte, n *yaml.Node, linesAbove int) []byte {
	for _, number := range []int{int(n.Kind), int(n.Style), n.Line + linesAbove, len(n.Content)} {
		dst = binary.AppendUvarint(dst, uint64(number))
	}
	for _, text := range []string{n.Tag, n.Value} {
		dst = binary.AppendUvarint(dst, uint64(len(text)))
		dst = append(dst, text...)
	}
	for _, child := range n.Content {
		dst = appendNode(dst, child, linesAbove)
	}
	return dst
}

// unpack decodes the YAML tree that [pack] encoded.
func (p Packed) unpack() *yaml.Node { return (&unpacker{p}).readNode() }

// unpacker decodes the output of [appendNode].
type unpacker struct{ remaining []byte }

// readNode decodes the next node and its children, in the order in which [appendNode] wrote them.
func (u *unpacker) readNode() *yaml.Node {
	n := &yaml.Node{}
	n.Kind = yaml.Kind(u.readNumber())
	n.Style = yaml.Style(u.readNumber())
	n.Line = u.readNumber()
	n.Content = make([]*yaml.Node, u.readNumber())
	n.Tag = u.readText()
	n.Value = u.readText()
	for i := range n.Content {
		n.Content[i] = u.readNode()
	}
	return n
}

// readNumber decodes the next varint.
func (u *unpacker) readNumber() int {
	number, size := binary.Uvarint(u.remaining)
	u.remaining = u.remaining[size:]
	return int(number)
}

// readText decodes the next string, which is preceded by its length in bytes.
func (u *unpacker) readText() string {
	size := u.readNumber()
	text := string(u.remaining[:size])
	u.remaining = u.remaining[size:]
	return text
}

// Pack encodes a mapping without aliases.
func (m *Mapping) Pack() Packed {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range m.Keys {
		n.Content = append(n.Content, key, m.Values[key.Value])
	}
	return pack(n, 0)
}

// Mapping decodes a packed mapping, whose children are alternating keys and values.
func (p Packed) Mapping() Mapping {
	m := Mapping{Values: map[string]*yaml.Node{}}
	for pair := range slices.Chunk(p.unpack().Content, 2) {
		m.add(pair[0], pair[1])
	}
	return m
}
