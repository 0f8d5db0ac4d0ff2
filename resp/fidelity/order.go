package fidelity

import (
	"bufio"
	"bytes"
	"slices"
)

// sorted returns a reply with its elements sorted, so that the order in which a server gives
// them does not matter. An array of plain values is sorted in groups of n; an array of arrays
// element by element.
func sorted(reply []byte, n int) []byte {
	if len(reply) == 0 || !bytes.ContainsRune([]byte("*~%>"), rune(reply[0])) {
		return reply
	}
	r := bufio.NewReader(bytes.NewReader(reply))
	head, err := r.ReadBytes('\n')
	var parts [][]byte
	together := n
	for err == nil {
		var part []byte
		if part, err = ReadReply(r); err == nil {
			if part[0] == '*' || part[0] == '~' {
				part, together = sorted(part, n), 1
			}
			parts = append(parts, part)
		}
	}
	var groups [][]byte
	for group := range slices.Chunk(parts, together) {
		groups = append(groups, bytes.Join(group, nil))
	}
	slices.SortFunc(groups, bytes.Compare)
	return append(head, bytes.Join(groups, nil)...)
}
