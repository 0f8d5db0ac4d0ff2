package wire

import "github.com/dynaring/dynaring/storage/codec"

// KindShipChecked asks a node of another site to store cells at W, and then to check that its site has
// their dependencies. These are stripped cells, which are compared and never stored. The answer is the
// KindRead request that fetches what the site lacks.
//
//	request  n, n × (key, cell), n, n × (key, stripped cell)

// AppendShipChecked appends a KindShipChecked request to dst.
func AppendShipChecked(dst []byte, cells, dependencies []KeyedCell) []byte {
	return appendCells(appendCells(dst, cells), dependencies)
}

// DecodeShipChecked reads a KindShipChecked request. The cells do not alias body.
func DecodeShipChecked(body []byte) (cells, dependencies []KeyedCell, err error) {
	r := reader{Reader: codec.Read(body)}
	cells, dependencies = r.writes(), r.cells()
	return cells, dependencies, r.end("cells and their dependencies")
}
