package stdlib

import "github.com/dynaring/dynaring/resp/lua/vm"

var tableFunctions = Functions{
	"concat":   concat,
	"foreach":  forEach,
	"foreachi": forEachElement,
	"getn":     func(th *vm.Thread) int { return th.Return(vm.Int(th.CheckTable(1).Len())) },
	"insert":   insert,
	"maxn":     maxIndex,
	"remove":   remove,
	"setn":     func(th *vm.Thread) int { th.CheckTable(1); th.Fail("'setn' is obsolete"); return 0 },
	"sort":     sort,
}

// elementsPerStep is how many elements of a list are copied in one step of work.
const elementsPerStep = 8

func insert(th *vm.Thread) int {
	t := th.CheckTable(1)
	end := t.Len() + 1
	at := end
	if th.Top() == 3 {
		at = th.CheckInt(2)
	} else if th.Top() != 2 {
		th.Fail("wrong number of arguments to 'insert'")
	}
	th.CheckWritable(t)
	for i := end; i > at; i-- {
		th.Work(1)
		th.SetAt(t, i, t.At(i-1))
	}
	th.SetAt(t, at, th.Arg(-1))
	return 0
}

func remove(th *vm.Thread) int {
	t := th.CheckTable(1)
	n := t.Len()
	at := th.OptInt(2, n)
	if at < 1 || at > n {
		return 0
	}
	th.CheckWritable(t)
	th.Push(t.At(at))
	for ; at < n; at++ {
		th.Work(1)
		th.SetAt(t, at, t.At(at+1))
	}
	th.SetAt(t, n, vm.Nil)
	return 1
}

func concat(th *vm.Thread) int {
	separator, t := th.OptString(2, ""), th.CheckTable(1)
	from, to := th.OptInt(3, 1), th.OptInt(4, t.Len())
	out := th.NewBuffer()
	for i := from; i <= to; i++ {
		text, ok := t.At(i).ToString()
		if !ok {
			th.Fail("invalid value (%s) at index %d in table for 'concat'", t.At(i).Kind(), i)
		}
		if out.Add(text); i < to {
			out.Add(separator)
		}
	}
	return th.Return(out.Finish())
}

func forEach(th *vm.Thread) int {
	t, f := th.CheckTable(1), th.Check(2, vm.KindFunction)
	for key, value := range th.Pairs(t) {
		if result := th.Apply(f, key, value); !result.IsNil() {
			return th.Return(result)
		}
	}
	return 0
}

func forEachElement(th *vm.Thread) int {
	t, f := th.CheckTable(1), th.Check(2, vm.KindFunction)
	for i := range t.Len() {
		if result := th.Apply(f, vm.Int(i+1), t.At(i+1)); !result.IsNil() {
			return th.Return(result)
		}
	}
	return 0
}

func maxIndex(th *vm.Thread) int {
	most := 0.0
	for key := range th.Pairs(th.CheckTable(1)) {
		if n, ok := key.AsNumber(); ok {
			most = max(most, n)
		}
	}
	return th.Return(vm.Number(most))
}
