package psync

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
)

const (
	// keysPerRead is how many keys one pipeline dumps, so that the source's clients wait briefly.
	keysPerRead = 128
	// maxRecopyBytes ends a round of reads.
	maxRecopyBytes = 32 << 20
)

// recopy is a key as the source had it at an offset of the stream.
type recopy struct {
	key
	at      sample
	payload string // of DUMP; "" if the key did not exist
	expiry  int64
}

// asWrite returns the command that makes the key equal.
func (r recopy) asWrite() write {
	c := command{db: r.db, name: "del", args: [][]byte{[]byte("DEL"), []byte(r.name)}}
	if r.payload != "" {
		ttl := strconv.AppendInt(nil, r.expiryOrZero(), 10)
		c.name, c.args = "restore", [][]byte{[]byte("RESTORE"), c.args[1], ttl, []byte(r.payload), []byte("REPLACE"), []byte("ABSTTL")}
	}
	return write{command: c, keys: []key{r.key}, depends: onNothing, expiry: r.expiry, recopied: true}
}

func (r recopy) expiryOrZero() int64 {
	if r.expiry == noExpiry {
		return 0
	}
	return r.expiry
}

// readKeys dumps the first of keys, or all, in the order of their offsets.
func (m *master) readKeys(ctx context.Context, keys []key) (recopies []recopy, err error) {
	size := 0
	for chunk := range slices.Chunk(keys, keysPerRead) {
		read, err := m.readChunk(ctx, chunk)
		if err != nil {
			return nil, err
		}
		for _, r := range read {
			size += len(r.payload)
		}
		if recopies = append(recopies, read...); size > maxRecopyBytes {
			break
		}
	}
	return recopies, nil
}

// readChunk reads keys and the offset in one transaction. A cluster needs one for each key.
func (m *master) readChunk(ctx context.Context, keys []key) (recopies []recopy, err error) {
	perTransaction := len(keys)
	if m.source.Cluster {
		perTransaction = 1
	}
	expiryCommand := "pttl"
	if major, _, _ := strings.Cut(m.source.Version, "."); parseInt([]byte(major)) >= 7 {
		expiryCommand = "pexpiretime"
	}
	client, _, _ := m.current()
	p := &pipeline{Pipeliner: client.Pipeline(), ctx: ctx}
	var execs []*redis.Cmd
	groups := slices.Collect(slices.Chunk(keys, perTransaction))
	for _, group := range groups {
		p.Do(ctx, "multi")
		p.Do(ctx, "info", "replication")
		p.Do(ctx, "time")
		for _, k := range group {
			p.Do(ctx, "select", k.db)
			p.Do(ctx, expiryCommand, k.name)
			p.Do(ctx, "dump", k.name)
		}
		execs = append(execs, p.Do(ctx, "exec"))
	}
	if err := p.run(); err != nil {
		return nil, err
	}
	for i, exec := range execs {
		replies, _ := exec.Val().([]any)
		read, err := parseDumps(groups[i], replies, expiryCommand == "pttl")
		if err != nil {
			return nil, err
		}
		recopies = append(recopies, read...)
	}
	return recopies, nil
}

// parseDumps reads the reply of a transaction of readChunk.
func parseDumps(keys []key, replies []any, relativeExpiry bool) (recopies []recopy, err error) {
	const header, perKey = 2, 3
	if len(replies) != header+perKey*len(keys) {
		return nil, fmt.Errorf("the source answers EXEC with %d replies", len(replies))
	}
	for _, reply := range replies {
		if err, failed := reply.(error); failed && !errors.Is(err, redis.Nil) {
			return nil, err
		}
	}
	text, _ := replies[0].(string)
	info := endpoint.ParseInfo(text)
	at := sample{replID: info["master_replid"], offset: info.Int("master_repl_offset")}
	for i, k := range keys {
		r := recopy{key: k, at: at, expiry: noExpiry}
		r.payload, _ = replies[header+perKey*i+2].(string)
		if expiry, _ := replies[header+perKey*i+1].(int64); expiry >= 0 && r.payload != "" {
			if r.expiry = expiry; relativeExpiry {
				r.expiry += parseTime(replies[1]).UnixMilli()
			}
		}
		recopies = append(recopies, r)
	}
	return recopies, nil
}

func parseTime(reply any) time.Time {
	var seconds, micros int64
	fmt.Sscanf(fmt.Sprint(reply), "[%d %d]", &seconds, &micros)
	return time.Unix(seconds, micros*int64(time.Microsecond))
}

// checkReadAccess finds out before the copy begins whether keys in doubt can be read.
func (m *master) checkReadAccess(ctx context.Context) error {
	if _, err := m.readChunk(ctx, []key{{name: job.LeaseKey}}); endpoint.IsForbidden(err) {
		return refusal("a command that copying single keys needs", err)
	}
	return nil
}
