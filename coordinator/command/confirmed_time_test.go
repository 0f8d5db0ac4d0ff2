package command

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring/clustertime"
	"github.com/dynaring/dynaring/storage/version"
)

func TestExpiriesThatNeedNoMajority(t *testing.T) {
	env := Env{ConfirmedTime: clustertime.New(time.Now).Confirmed} // no other node has answered
	now := time.Now().UnixMilli()
	for expiry, want := range map[int64]error{0: nil, version.LongAgo: nil, now - 1: errTimeUnconfirmed, now + 1: nil} {
		if err := env.checkPassed(expiry, now); err != want {
			t.Errorf("the expiry %d at %d: %v, want %v", expiry, now, err, want)
		}
	}
}
