package keys

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/storage/rdb"
)

// ErrHiddenLibraries means that the server refuses to show its function libraries, and INFO does not
// say that there are none.
var ErrHiddenLibraries = errors.New("the server has function libraries, or does not say")

// Libraries returns the code of the function libraries, sorted. A server before Redis 7 has none.
func (r *Reader) Libraries(ctx context.Context) (libraries []string, err error) {
	switch {
	case r.Endpoint.Product == endpoint.Kvrocks:
		libraries, err = r.listLibraries(ctx)
	case r.isRedis7():
		libraries, err = r.dumpLibraries(ctx)
	}
	slices.Sort(libraries)
	return libraries, err
}

func (r *Reader) dumpLibraries(ctx context.Context) ([]string, error) {
	master := r.conn.Masters[0]
	payload, err := master.FunctionDump(ctx).Bytes()
	if err == nil {
		return rdb.ParseLibraries(payload, math.MaxInt32)
	}
	if endpoint.IsRefusal(err) {
		text, failure := master.Info(ctx, "memory").Result()
		switch count := endpoint.ParseInfo(text)["number_of_libraries"]; {
		case failure != nil:
			return nil, failure
		case count == "0", count == "" && redis.HasErrorPrefix(err, "unknown command"):
			return nil, nil
		}
		return nil, fmt.Errorf("%w, and refuses FUNCTION DUMP: %w", ErrHiddenLibraries, err)
	}
	return nil, fmt.Errorf("FUNCTION DUMP: %w", err)
}

// listLibraries is for Kvrocks, which has no FUNCTION DUMP.
func (r *Reader) listLibraries(ctx context.Context) (libraries []string, err error) {
	list, err := r.conn.Masters[0].Do(ctx, "function", "list", "withcode").Slice()
	if err != nil {
		return nil, fmt.Errorf("FUNCTION LIST: %w", err)
	}
	for _, library := range list {
		fields, _ := library.([]any)
		i := slices.Index(fields, any("library_code"))
		if i < 0 || i+1 == len(fields) {
			return nil, errors.New("FUNCTION LIST WITHCODE shows a library without its code")
		}
		libraries = append(libraries, fmt.Sprint(fields[i+1]))
	}
	return libraries, nil
}
