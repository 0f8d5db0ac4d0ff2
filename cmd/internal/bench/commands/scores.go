package commands

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/cmd/internal/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/bench/system"
)

// The settings for sorted sets.
const (
	scoresMany   = 1_000     // sets, with sizes from 1 to scoresMany
	scoresBoard  = 1_000_000 // members of the leaderboard
	scoresBatch  = 1_000     // members that one command adds or removes
	scoresWindow = 100       // requests that a rate limiter counts of each user
	scoresGain   = 20 * time.Millisecond
)

// Scores compares reads of sorted sets with GET, and ZINCRBY and a rate limiter with ZADD.
func Scores(ctx context.Context, o measure.Options) error {
	c := &system.Cluster{Options: o}
	defer c.Stop()
	if err := bootstrapFilled(ctx, c); err != nil {
		return err
	}
	if err := fillScores(ctx, c.Addr(0)); err != nil {
		return err
	}
	err := comparePairs(ctx, c,
		pair{load.NewRequest("ZINCRBY", "ZINCRBY scores:# 3 member:#", scoresMany), load.ZAdd},
		pair{load.NewRequest("ZSCORE", "ZSCORE scores:# "+player(0), scoresMany), load.Get},
	)
	if err != nil {
		return err
	}
	if err := compareLeaderboard(ctx, c.Addr(0)); err != nil {
		return err
	}
	return compareWindow(ctx, c.Addr(0))
}

// fillScores writes the sets and the leaderboard.
func fillScores(ctx context.Context, addr string) error {
	var clients errgroup.Group
	clients.SetLimit(8)
	for i := range scoresMany + scoresBoard/scoresBatch {
		clients.Go(func() error {
			client := load.PatientClient(addr)
			defer client.Close()
			name, from, n := fmt.Sprintf("scores:%0*d", load.KeyDigits, i), 0, i+1
			if i >= scoresMany {
				name, from, n = "board", (i-scoresMany)*scoresBatch, scoresBatch
			}
			return client.ZAdd(ctx, name, players(from, n)...).Err()
		})
	}
	return clients.Wait()
}

// players returns members whose scores are unrelated to their names.
func players(from, n int) []redis.Z {
	all := make([]redis.Z, n)
	for i := range all {
		all[i] = redis.Z{Score: float64((from + i) * 7919 % scoresBoard), Member: player(from + i)}
	}
	return all
}

func player(i int) string { return fmt.Sprintf("member:%0*d", load.KeyDigits, i) }

// compareLeaderboard measures one client's latency for ranks in the leaderboard, and for GET,
// while other clients update scores.
func compareLeaderboard(ctx context.Context, addr string) error {
	client := load.PatientClient(addr)
	defer client.Close()
	ctx, end := context.WithCancel(ctx)
	var others errgroup.Group
	others.Go(func() error {
		client := load.PatientClient(addr)
		defer client.Close()
		for tick := time.NewTicker(scoresGain); ctx.Err() == nil; <-tick.C {
			if err := client.ZIncrBy(ctx, "board", 1, player(rand.IntN(scoresBoard))).Err(); err != nil && ctx.Err() == nil {
				return err
			}
		}
		return nil
	})
	fmt.Printf("\nIn a sorted set of %d members, while %d scores change in a second (medians, one client):\n", scoresBoard, time.Second/scoresGain)
	err := compareQueries(ctx, "GET", []timedQuery{
		getQuery(ctx, client),
		{"ZRANK", func(int) error { return client.ZRank(ctx, "board", player(rand.IntN(scoresBoard))).Err() }},
		{"ZRANGE of ten by rank", func(int) error {
			at := rand.Int64N(scoresBoard - 10)
			return client.ZRange(ctx, "board", at, at+9).Err()
		}},
		{"ZRANGE of ten by score", func(int) error {
			return client.ZRangeArgs(ctx, redis.ZRangeArgs{Key: "board", Start: rand.IntN(scoresBoard - 20), Stop: "+inf", ByScore: true, Count: 10}).Err()
		}},
		{"ZREVRANGE 0 9", func(int) error {
			return client.ZRangeArgs(ctx, redis.ZRangeArgs{Key: "board", Start: 0, Stop: 9, Rev: true}).Err()
		}},
	})
	end()
	if failed := others.Wait(); err == nil {
		err = failed
	}
	return err
}

// compareWindow compares what a rate limiter does for each request with one ZADD.
func compareWindow(ctx context.Context, addr string) error {
	client := load.PatientClient(addr)
	defer client.Close()
	fmt.Printf("\nOne client, medians:\n")
	user := func(i int) string { return "user:" + strconv.Itoa(i/(2*scoresWindow)) }
	return compareQueries(ctx, "ZADD", []timedQuery{
		{"ZADD", func(i int) error {
			return client.ZAdd(ctx, "plain:"+user(i), redis.Z{Score: float64(i), Member: i}).Err()
		}},
		{"a sliding window", func(i int) error {
			_, err := client.Pipelined(ctx, func(p redis.Pipeliner) error {
				p.ZAdd(ctx, user(i), redis.Z{Score: float64(i), Member: i})
				p.ZRemRangeByScore(ctx, user(i), "-inf", strconv.Itoa(i-scoresWindow))
				p.ZCard(ctx, user(i))
				return nil
			})
			return err
		}},
	})
}
