package system

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/google/pprof/profile"
	"golang.org/x/sync/errgroup"
)

// Profile returns a CPU profile of each of dynaring's nodes, taken while during runs. Its length
// is rounded to seconds.
func Profile(ctx context.Context, httpAddrs []string, length time.Duration, during func(context.Context) error) ([]*profile.Profile, error) {
	profiles := make([]*profile.Profile, len(httpAddrs))
	all, ctx := errgroup.WithContext(ctx)
	for i, addr := range httpAddrs {
		all.Go(func() (err error) {
			profiles[i], err = fetchProfile(ctx, addr, length)
			return err
		})
	}
	all.Go(func() error { return during(ctx) })
	return profiles, all.Wait()
}

func fetchProfile(ctx context.Context, addr string, length time.Duration) (*profile.Profile, error) {
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", addr, length.Seconds())
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	reply, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, reply.Status)
	}
	return profile.Parse(reply.Body)
}
