package resp

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// TestSortsLikeRedis sorts lists, sets and sorted sets by their elements, by other keys and by
// fields of hashes.
func TestSortsLikeRedis(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	likeRedis(t, 8000, func(random *rand.Rand) []string {
		element := func() string {
			return pick(random, strconv.Itoa(random.IntN(12)), strconv.Itoa(random.IntN(12)), "a", "B", "", "-1", "1.5", "01", "b\x00c", "inf")
		}
		digit := func() string { return strconv.Itoa(random.IntN(12)) }
		list := func() string { return "l" + strconv.Itoa(random.IntN(3)) }
		switch random.IntN(10) {
		case 0:
			return []string{pick(random, "rpush", "lpush"), list(), element(), digit(), digit()}
		case 1:
			if random.IntN(2) == 0 {
				return []string{"zadd", "z", digit(), element()}
			}
			return []string{"sadd", "s", element()}
		case 2:
			return []string{pick(random, "del", "lpop", "spop", "zpopmin"), pick(random, "l0", "l1", "l2", "z")}
		case 3:
			return []string{"set", "w" + digit(), element()}
		case 4:
			return []string{"hset", "h" + digit(), "f", element()}
		}
		from := list()
		isSet := random.IntN(4) == 0
		if isSet {
			from = pick(random, "s", "z")
		}
		args := []string{pick(random, "sort", "sort", "sort_ro"), from}
		// Elements of equal weight stay in their order, but that of a set is open. Only a
		// sorted set can stay as it is.
		by, alpha := random.IntN(2) == 0, random.IntN(2) == 0
		alpha = alpha && !(by && isSet)
		if by {
			args = append(args, "by", pick(random, "w*", "h*->f", "w*", "*", "none*"))
		} else if from != "s" && random.IntN(4) == 0 {
			args = append(args, "by", "nosort")
		}
		if alpha {
			args = append(args, pick(random, "alpha", "ALPHA"))
		}
		if random.IntN(2) == 0 {
			args = append(args, pick(random, "asc", "desc"))
		}
		for range random.IntN(3) {
			args = append(args, "get", pick(random, "#", "w*", "h*->f", "*", "h*", "w", "h*->"))
		}
		if !(by && alpha) && random.IntN(2) == 0 { // with a limit, Redis does not keep that order
			args = append(args, "limit", strconv.Itoa(random.IntN(8)-1), strconv.Itoa(random.IntN(8)-1))
		}
		if args[0] == "sort" && random.IntN(4) == 0 {
			args = append(args, "store", list())
		}
		return args
	})
}
