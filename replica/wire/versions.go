package wire

import "github.com/dynaring/dynaring/replica/peer"

// VersionClocks and VersionLive are spoken by every peer.
const VersionClocks, VersionLive peer.Version = 3, 3
