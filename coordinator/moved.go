package coordinator

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
)

// The names in this file have moved to other packages. It goes once resp and node use them there.

type (
	Class          = command.Class
	Command        = forward.Command
	Exec           = forward.Exec
	KeyPage        = keyspace.KeyPage
	Position       = keyspace.Position
	NoQuorumError  = route.NoQuorumError
	UncertainError = route.UncertainError
	ShortageError  = route.ShortageError
	Standing       = route.Health
	View           = route.View
	Read           = quorum.Read
	Write          = quorum.Write
)

const (
	Reading     = command.Reading
	RMW         = command.RMW
	Fit         = route.Healthy
	Suspected   = route.Suspected
	PassedOver  = route.Degraded
	Unreachable = route.Unreachable
)

var (
	ErrDeferred = quorum.ErrDeferred
	ErrLoading  = route.ErrLoading
	ErrNotOwner = route.ErrNotOwner
	Fault       = route.Fault
	InOneFrame  = forward.InOneFrame
	Lead        = route.Leader
)
