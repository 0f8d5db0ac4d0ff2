package sim

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
)

// SORT sees a list that is too large for memory at one moment with the keys that it looks up.
func TestExternalSortSeesASnapshot(t *testing.T) {
	inSite(t, 3, nil, func(s *siteRun) {
		s.want("eu1", "RPUSH list 0"+strings.Repeat(" "+strings.Repeat("x", 50_000), 25), "(integer) 26")
		s.want("eu1", "SET name:0 found", "OK")
		var writer sync.WaitGroup
		defer writer.Wait()
		c := s.client("eu1")
		writer.Go(func() {
			for i := range 300 {
				next := fmt.Sprint(i + 1)
				if _, err := c.Pipeline([]string{"MULTI"}, []string{"LSET", "list", "0", next}, []string{"RENAME", fmt.Sprint("name:", i), "name:" + next}, []string{"EXEC"}); err != nil {
					t.Error(err)
				}
			}
		})
		for range 5 {
			for _, count := range []string{"26", "1"} { // the second reads only a slice
				time.Sleep(5 * time.Millisecond)
				if got := s.do("eu2", "SORT list BY nosort GET name:* LIMIT 0 "+count); !strings.Contains(got, "found") {
					t.Errorf("SORT of %s elements answers %.100s", count, got)
				}
			}
		}
	})
}
