package loader

import (
	"context"
	"strings"
)

// PutFunctions loads function libraries, given their code. A library that exists with the same
// code is left alone, and one with other code needs Options.Replace.
func (l *Loader) PutFunctions(ctx context.Context, codes []string) error {
	for _, code := range codes {
		name := libraryName(code)
		switch err := l.putLibrary(ctx, name, code); {
		case err == nil:
			l.tally.countLibrary()
		case IsRefusal(err):
			l.tally.countFailure(Failure{Key: []byte(name), Library: true, Err: err})
		default:
			return err
		}
	}
	return nil
}

// putLibrary loads a library at every master of a Redis Cluster. One node of dynaring tells the
// others.
func (l *Loader) putLibrary(ctx context.Context, name, code string) error {
	for i := range l.servers.addrs {
		k := l.servers.linkFor(i * writersPerServer)
		err := k.retry(ctx, 0, func() error {
			err := l.loadLibrary(ctx, k.conn, name, code)
			if isReply(err) && !IsTransient(err) {
				return refusal{err} // a user or a server without functions may still take the keys
			}
			return err
		})
		if k.disconnect(); err != nil || !l.servers.sharded {
			return err
		}
	}
	return nil
}

func (l *Loader) loadLibrary(ctx context.Context, c Client, name, code string) error {
	libraries, err := c.Do(ctx, "function", "list", "libraryname", name, "withcode").Slice()
	if err != nil {
		return err
	}
	for _, reply := range libraries {
		switch found := fieldsOf(reply); {
		case found["library_name"] != name: // the pattern ignores case
		case found["library_code"] == code:
			return nil
		case !l.opts.Replace:
			return refusal{ErrExists}
		}
	}
	switch {
	case l.opts.DryRun:
		return nil
	case l.opts.Replace:
		return c.Do(ctx, "function", "load", "replace", code).Err()
	}
	return c.Do(ctx, "function", "load", code).Err()
}

// libraryName returns the name in a library's first line: "#!lua name=NAME".
func libraryName(code string) string {
	shebang, _, _ := strings.Cut(code, "\n")
	for word := range strings.FieldsSeq(shebang) {
		if key, name, _ := strings.Cut(word, "="); strings.EqualFold(key, "name") {
			return strings.Trim(name, `"'`)
		}
	}
	return ""
}
