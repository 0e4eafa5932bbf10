package aclfile

import (
	"bytes"
	"encoding/binary"
	"slices"

	"go.yaml.in/yaml/v3"
)

// packedNode is a compact encoding of a YAML tree without aliases, about as large as the tree's text. It drops comments
// and column numbers.
type packedNode []byte

// pack encodes a tree, and adds linesAbove to its line numbers.
func pack(n *yaml.Node, linesAbove int) packedNode {
	return bytes.Clone(appendNode(nil, n, linesAbove))
}

func appendNode(to []byte, n *yaml.Node, linesAbove int) []byte {
	for _, number := range []int{int(n.Kind), int(n.Style), n.Line + linesAbove, len(n.Content)} {
		to = binary.AppendUvarint(to, uint64(number))
	}
	for _, text := range []string{n.Tag, n.Value} {
		to = binary.AppendUvarint(to, uint64(len(text)))
		to = append(to, text...)
	}
	for _, child := range n.Content {
		to = appendNode(to, child, linesAbove)
	}
	return to
}

func (p packedNode) unpack() *yaml.Node { return (&unpacker{p}).node() }

// unpacker decodes the output of [appendNode].
type unpacker struct{ rest []byte }

func (u *unpacker) node() *yaml.Node {
	n := &yaml.Node{}
	n.Kind = yaml.Kind(u.number())
	n.Style = yaml.Style(u.number())
	n.Line = u.number()
	n.Content = make([]*yaml.Node, u.number())
	n.Tag = u.text()
	n.Value = u.text()
	for i := range n.Content {
		n.Content[i] = u.node()
	}
	return n
}

func (u *unpacker) number() int {
	number, size := binary.Uvarint(u.rest)
	u.rest = u.rest[size:]
	return int(number)
}

func (u *unpacker) text() string {
	size := u.number()
	text := string(u.rest[:size])
	u.rest = u.rest[size:]
	return text
}

// pack encodes a mapping without aliases.
func (m *mapping) pack() packedNode {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range m.keys {
		n.Content = append(n.Content, key, m.values[key.Value])
	}
	return pack(n, 0)
}

func (p packedNode) unpackMapping() mapping {
	m := mapping{values: map[string]*yaml.Node{}}
	for pair := range slices.Chunk(p.unpack().Content, 2) {
		m.add(pair[0], pair[1])
	}
	return m
}
