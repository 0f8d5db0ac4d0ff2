package clusterconfig

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// The cluster announces the version of Redis in its register (invariant: stable announced version).
// Until that is written, each node announces the version that it has inherited:
//
//	""   it has no evidence, and announces 7.4
//	7.0  its directory had format 3, or it last knew a member at protocol version 3
//	7.4  it founded the cluster, or has a directory of 0.9.0, and all members spoke version 4 then
//
// Nodes exchange that when they connect, before either serves clients, and keep the higher one. So
// a new node learns 7.0 in time, and an old directory that is restored into a cluster of 7.4 learns
// better before it has a quorum. A node that has inherited 7.0 proposes it to the register.
const redis70, redis74 = "7.0", "7.4"

// firstWithRedis74 is the first protocol version whose nodes announced Redis 7.4. Older nodes cannot
// connect, but after an offline upgrade the stored list of members still names them.
const firstWithRedis74 peer.Version = 4

// inheritedKey names the row of the inherited version.
const inheritedKey = "inherited-redis-version"

// AnnouncesRedis70 reports whether the cluster's setting is Redis 7.0. It does not block.
func (t *Table) AnnouncesRedis70() bool { return t.redis70.Load() }

// refreshRedisVersion puts the version in force, given the register's data. Those count even while
// this node is uninformed: it serves clients meanwhile, and knows nothing better. mu is held.
func (t *Table) refreshRedisVersion(data []byte) {
	cluster, _ := decode(data) // refresh reports the error
	t.redisVersion = cmp.Or(cluster[admin.RedisVersionName], t.file[admin.RedisVersionName], t.inherited, redis74)
	if is70 := t.redisVersion == redis70; t.redis70.Swap(is70) != is70 {
		t.opt.Logger.Info("the version of Redis to announce: CONFIG SET changes it for the cluster", admin.RedisVersionName, t.redisVersion)
	}
}

func selectRedisVersion(p maxdata.Parameters) maxdata.Parameters {
	if version, set := p[admin.RedisVersionName]; set {
		return maxdata.Parameters{admin.RedisVersionName: version}
	}
	return nil
}

// loadInherited reads the inherited version. The directory's format has not been raised yet.
func (t *Table) loadInherited() error {
	row, err := t.opt.Store.GetMeta(inheritedKey)
	t.inherited, t.savedInherited = string(row), string(row)
	if t.opt.Store.Format() < storage.FormatLongRows {
		t.inherited = max(t.inherited, redis70)
	}
	return err
}

// saveInherited stores the inherited version if it has changed. After a failure, Run tries again.
func (t *Table) saveInherited() {
	version := t.inherit("")
	if version == t.savedInherited {
		return
	}
	b := t.opt.Store.NewBatch()
	b.MarkFreesSpace() // a few bytes, which a full disk must not refuse
	b.SetMeta(inheritedKey, []byte(version))
	c, err := t.opt.Store.Apply(b, true)
	if err == nil && c.Wait() == nil {
		t.savedInherited = version
	}
}

// inherit raises the inherited version to the given one, and returns the result.
func (t *Table) inherit(version string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if (version == redis70 || version == redis74) && version > t.inherited {
		t.inherited = version
		t.refreshRedisVersion(t.Register.Copy().Data)
	}
	return t.inherited
}

// InheritFromDirectory stores the evidence of the data directory: its format, and the members as they were
// last known. It must be called before gossip runs, and before the format rises.
func (t *Table) InheritFromDirectory() {
	t.inheritFromMembers()
	t.saveInherited()
}

// inheritFromMembers takes the evidence of the members as gossip knows them, unless this node has
// some already.
func (t *Table) inheritFromMembers() {
	switch {
	case t.inherit("") != "":
	case t.knowsMemberBefore(firstWithRedis74):
		t.inherit(redis70)
	case t.opt.Store.Format() == storage.FormatLongRows, t.Register.IsFounder():
		t.inherit(redis74)
	}
}

// ExchangeRedisVersion compares inherited versions with a peer that this node has just connected to.
// It fails only if the connection does.
func (t *Table) ExchangeRedisVersion(ask mesh.AskFunc) error {
	t.inheritFromMembers()
	mine := t.inherit("")
	if mine == redis74 { // the peer asks, if it needs to know
		return nil
	}
	theirs, err := ask(peer.KindRedisVersion, []byte(mine))
	if peer.CodeOf(err) != 0 { // the peer has refused
		return nil
	}
	t.inherit(string(theirs))
	return err
}

// ServeRedisVersion answers a request of kind [peer.KindRedisVersion]. It does not block.
func (t *Table) ServeRedisVersion(req *peer.Request) {
	t.inheritFromMembers()
	req.Reply([]byte(t.inherit(string(req.Body))))
}

// seedRedisVersion writes the file's version, or an inherited 7.0, to a register that has none.
func (t *Table) seedRedisVersion(ctx context.Context) error {
	seed := func() maxdata.Parameters {
		t.mu.Lock()
		defer t.mu.Unlock()
		switch {
		case t.cluster[admin.RedisVersionName] != "":
			return nil
		case t.file[admin.RedisVersionName] == "" && t.inherited == redis70:
			return maxdata.Parameters{admin.RedisVersionName: redis70}
		}
		return selectRedisVersion(t.file)
	}
	if seed() == nil {
		return nil
	}
	return t.changeRegister(ctx, func(cluster maxdata.Parameters) (maxdata.Parameters, error) {
		return merge(seed(), cluster), nil // the quorum may have taught this node better
	})
}
