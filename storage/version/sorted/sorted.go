package sorted

import "slices"

// Union merges two lists that are sorted by compare, and combines equal items with join. It may
// return one of the lists.
func Union[T any](a, b []T, compare func(x, y *T) int, join func(x, y T) T) []T {
	if len(a) == 0 {
		return b
	}
	if len(b) == 0 {
		return a
	}
	out := make([]T, 0, max(len(a), len(b)))
	for len(a) > 0 && len(b) > 0 {
		switch c := compare(&a[0], &b[0]); {
		case c < 0:
			out, a = append(out, a[0]), a[1:]
		case c > 0:
			out, b = append(out, b[0]), b[1:]
		default:
			out, a, b = append(out, join(a[0], b[0])), a[1:], b[1:]
		}
	}
	return append(append(out, a...), b...)
}

// Without is slices.DeleteFunc for a list that is shared. It may return the list.
func Without[T any](list []T, gone func(T) bool) []T {
	first := slices.IndexFunc(list, gone)
	if first < 0 {
		return list
	}
	left := list[:first:first]
	for _, item := range list[first+1:] {
		if !gone(item) {
			left = append(left, item)
		}
	}
	return left
}
