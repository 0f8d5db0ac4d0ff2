package stdlib

import "github.com/dynaring/dynaring/resp/lua/vm"

// sorter is a quicksort with the median of three as its pivot. It makes the comparisons of Lua 5.1 in
// the same order, so that equal elements end up in the same places, and an inconsistent order function
// gives the same errors.
type sorter struct {
	th     *vm.Thread
	t      *vm.Table
	before vm.Value // nil: the operator <
}

func sort(th *vm.Thread) int {
	s := sorter{th: th, t: th.CheckTable(1)}
	if !th.Arg(2).IsNil() {
		s.before = th.Check(2, vm.KindFunction)
	}
	s.sort(1, s.t.Len())
	return 0
}

func (s *sorter) less(a, b vm.Value) bool {
	if s.before.IsNil() {
		s.th.Work(1)
		return s.th.Less(a, b)
	}
	return s.th.Apply(s.before, a, b).IsTrue()
}

func (s *sorter) swap(i, j int) {
	a, b := s.t.At(i), s.t.At(j)
	s.th.CheckWritable(s.t)
	s.th.SetAt(s.t, i, b)
	s.th.SetAt(s.t, j, a)
}

// order swaps two elements if the second belongs before the first, and reports whether it did.
func (s *sorter) order(i, j int) bool {
	wrong := s.less(s.t.At(j), s.t.At(i))
	if wrong {
		s.swap(i, j)
	}
	return wrong
}

func (s *sorter) sort(low, high int) {
	for low < high {
		if s.order(low, high); high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if !s.order(low, middle) {
			s.order(middle, high)
		}
		if high-low == 2 {
			return
		}
		pivot := s.t.At(middle)
		s.swap(middle, high-1)
		i := s.partition(low, high, pivot)
		s.swap(high-1, i)
		if i-low < high-i { // recursing into the smaller part bounds the depth
			s.sort(low, i-1)
			low = i + 1
		} else {
			s.sort(i+1, high)
			high = i - 1
		}
	}
}

func (s *sorter) partition(low, high int, pivot vm.Value) int {
	i, j := low, high-1
	for {
		for i++; s.less(s.t.At(i), pivot); i++ {
			if i > high {
				s.th.Fail("invalid order function for sorting")
			}
		}
		for j--; s.less(pivot, s.t.At(j)); j-- {
			if j < low {
				s.th.Fail("invalid order function for sorting")
			}
		}
		if j < i {
			return i
		}
		s.swap(i, j)
	}
}
