package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A node that is just being started is waited for, which is said once; one that refuses to answer is not.
func TestSettledWaitsForTheStart(t *testing.T) {
	for want, answers := range map[string][]error{
		"":                   {errors.New("connection refused"), refusal("LOADING this node is not a member yet"), nil},
		"WRONGPASS no":       {errors.New("connection refused"), refusal("WRONGPASS no"), nil},
		"connection refused": {errors.New("connection refused")},
	} {
		asked, told := 0, 0
		got := ""
		_, err := awaitSettled(t.Context(), nil, func(context.Context, *redis.Client) ([]string, error) {
			asked++
			return nil, answers[min(asked, len(answers))-1]
		}, time.Now().Add(3*settledEvery), func(error) { told++ })
		if told != 1 {
			t.Errorf("%v: the wait was announced %d times", answers, told)
		}
		if err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%v: %q, want %q", answers, got, want)
		}
	}
}

// refusal is an error that a node answers.
type refusal string

func (r refusal) Error() string { return string(r) }
func (refusal) RedisError()     {}
