// Package siblings reads and changes typed values in dynaring, through a go-redis client.
//
// dynaring keeps all concurrent writes of a key, as siblings. A [Store] reads them, has the
// application's [Resolver] merge them, and writes the changed value in place of exactly the
// siblings that it has read:
//
//	tags := siblings.Store[[]string]{Client: client, Resolve: union}
//	_, err := tags.Update(ctx, "tags:7", func(tags *[]string) error {
//		*tags = append(*tags, "new")
//		return nil
//	})
//
// # Two kinds of update
//
// [Store.Update] never conflicts, and works on both sides of a network partition. A concurrent
// write survives as a sibling, which the next read merges.
//
// [Store.UpdateExclusive] writes only if nobody has written since its read, and otherwise starts
// over. It is for changes that depend on the current value, such as a sale. To hold in a network
// partition too, it needs a strict key: one with a prefix in the setting strict-prefixes.
//
// # Errors and retries
//
// The package never sends a write again that may have been stored, whatever retries the client is
// configured for. So a call applies its change at most once, and has one of three outcomes:
//
//   - It returns nil, and the change is stored.
//   - It returns [ErrUncertain], and the change may take effect now, later or never. Repeat the
//     call only if the change is idempotent.
//   - It returns another error, and nothing was stored. The call can be repeated.
//
// A hook of the client, or a proxy, must not repeat commands either.
//
// The folder examples has a shopping cart with a checkout, in Go and in Python.
package siblings
