package ring

import "errors"

// ErrLoading means that the node does not know the ring yet.
var ErrLoading = errors.New("this node is not a member of a cluster yet, try again shortly. If there is no cluster, create it, once, on any one node: dynaring cluster init -a HOST:PORT")
