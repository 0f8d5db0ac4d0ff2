package sim

import (
	"math/rand/v2"
	"reflect"
	"time"

	"github.com/dynaring/dynaring/replica/knobs"
)

// drawKnobs shrinks each threshold with a chance of a half, so that small keys take the paths of large
// ones, and turns each fast path off with a chance of a quarter. A new knob is drawn last, so that each
// seed keeps its others. TableBytes follows [Options.Tables].
func drawKnobs(seed uint64) knobs.Knobs {
	rng, k := rand.New(rand.NewPCG(seed, 20)), drawFastPaths(seed)
	shrink := func(knob *int, to int) {
		if rng.IntN(2) == 0 {
			*knob = to
		}
	}
	shrink(&k.SplitBytes, 64)
	shrink(&k.PagedBytes, 256)
	shrink(&k.FieldsPageBytes, 256)
	shrink(&k.PullFields, 2)
	shrink(&k.ScanPageBytes, 512)
	shrink(&k.HintBytes, 256)
	shrink(&k.RecentBytes, 128)
	shrink(&k.RecentLogBytes, 4<<10)
	shrink(&k.StagedFields, 8)
	shrink(&k.GroupOps, 2)
	shrink(&k.BlobBytes, 64)
	shrink(&k.JoinedBytes, 128)
	shrink(&k.SnapshotPageBytes, 128)
	shrink(&k.MarkSpacing, 4)
	shrink(&k.ReadBudget, 1<<10)
	shrink(&k.AnswerBytes, 256)
	shrink(&k.ScanPageCells, 2)
	shrink(&k.HeadFields, 2)
	shrink(&k.FrameBytes, 512)
	shrink(&k.OffloadBytes, 256)
	shrink(&k.CollectCells, 2)
	shrink(&k.CollectPageCells, 2)
	if rng.IntN(2) == 0 {
		k.CollectPatience = time.Second
	}
	for _, off := range []*bool{&k.NoWriteBack, &k.NoFilters, &k.NoLeafWrites, &k.NoProbes} {
		*off = rng.IntN(4) == 0
	}
	shrink(&k.ValueRowBytes, 48)
	shrink(&k.PendingRows, 2)
	shrink(&k.LeafLogBytes, 1<<10)
	shrink(&k.ContextSlack, 2)
	k.NoRuns = rng.IntN(4) == 0
	k.SplitBytes = min(k.SplitBytes, k.PagedBytes) // only split collections have pages
	return k
}

// fastPathStream is chosen so that the seeds on which CI relies most keep all fast paths between nodes, while its other
// seeds turn each of them off. TestSeedsOfCIDrawFastPaths says which.
const fastPathStream = 55982

// drawFastPaths returns the knobs of a real node, but turns each fast path between nodes off with a chance of a quarter.
func drawFastPaths(seed uint64) knobs.Knobs {
	rng, k := rand.New(rand.NewPCG(seed, fastPathStream)), knobs.Default()
	for _, off := range fastPathSwitches(&k) {
		*off = rng.IntN(4) == 0
	}
	return k
}

func fastPathSwitches(k *knobs.Knobs) []*bool {
	return []*bool{&k.NoLeases, &k.NoJoinedPipelines, &k.NoMergedCommits, &k.NoShippedScripts, &k.NoDelegatedScripts}
}

// changedKnobs returns the names of the knobs that differ from those of a real node.
func changedKnobs(k knobs.Knobs) (names []string) {
	usual := reflect.ValueOf(knobs.Default())
	for field, value := range reflect.ValueOf(k).Fields() {
		if !value.Equal(usual.FieldByIndex(field.Index)) {
			names = append(names, field.Name)
		}
	}
	return names
}
