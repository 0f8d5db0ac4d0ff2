package peertls

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/certs/certstest"
	"github.com/dynaring/dynaring/ring/peer"
)

// fakePeers has fixed connections, and gives every probe the same answer.
type fakePeers struct {
	conns []peer.Stats
	probe error
}

func (f *fakePeers) Stats() []peer.Stats                      { return f.conns }
func (f *fakePeers) ProbeTLS(context.Context, peer.TLS) error { return f.probe }

func writeCertificate(t *testing.T) certs.Files {
	t.Helper()
	dir := t.TempDir()
	f := certs.Files{Cert: dir + "/n1.pem", Key: dir + "/n1.key", CA: dir + "/ca.pem", Host: "127.0.0.1"}
	if err := certstest.WriteSelfSigned(f.Cert, f.Key, f.CA, time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)); err != nil {
		t.Fatal(err)
	}
	return f
}

// A change is applied if the peers accept it. If they do not, only a change that cannot lose a
// peer is applied, and otherwise everything stays as it was.
func TestReload(t *testing.T) {
	t.Parallel()
	type mode struct {
		files      certs.Files
		transition bool
	}
	files := writeCertificate(t)
	modes := map[string]mode{"off": {}, "transition": {files, true}, "on": {files, false}}
	for from, before := range modes {
		for to, after := range modes {
			for _, probe := range []error{nil, errors.New("it would lose n2")} {
				p, err := New("n1", before.files, before.transition, &fakePeers{probe: probe}, slog.New(slog.DiscardHandler))
				if err != nil {
					t.Fatal(err)
				}
				want, wantErr := after, error(nil)
				if harmless := from == to || from == "on" && to == "transition"; probe != nil && !harmless {
					want, wantErr = before, probe
				}
				err = p.Reload(t.Context(), after.files, after.transition)
				if got := p.TLS(); !errors.Is(err, wantErr) || (got.Config != nil) != (want.files.Cert != "") || got.AllowPlain != want.transition {
					t.Errorf("from %s to %s, probe %v: %v; TLS %v, plain %v", from, to, probe, err, got.Config != nil, got.AllowPlain)
				}
			}
		}
	}
}

// The status and the log name each plain peer once, whichever connection is plain.
func TestPlainPeersAreReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		peers := &fakePeers{conns: []peer.Stats{
			{Name: "n2", Plain: true, UpgradeError: "n1 refuses the certificate of n2"}, {Name: "n2", Plain: true, Accepted: true},
			{Name: "n3"}, {Name: "n4"}, {Name: "n4", Plain: true, Accepted: true},
		}}
		var log bytes.Buffer
		p, err := New("n1", writeCertificate(t), true, peers, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		if s := p.Status(); !slices.Equal(s.Plain, []string{"n2", "n4"}) || s.Warning != peers.conns[0].UpgradeError {
			t.Errorf("%+v", s)
		}
		ctx, cancel := context.WithTimeout(t.Context(), remindEvery+time.Minute)
		defer cancel()
		if err := p.Run(ctx); err != nil || strings.Count(log.String(), "plain=n2,n4") != 2 {
			t.Errorf("%v; want one report and one reminder:\n%s", err, &log)
		}
	})
}
