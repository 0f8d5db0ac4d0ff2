package command

import "github.com/dynaring/dynaring/storage/version"

// This file is the commands that move and copy values between keys.

const (
	ErrNoKey      = Fault("ERR no such key")
	errSameObject = Fault("ERR source and destination objects are the same")

	errCopyInCluster = Fault("ERR Copying to another database is not allowed in cluster mode")
)

// rename is RENAME and RENAMENX.
func rename(s *MultiKey, c *Call) (Reply, error) {
	src, dst, nx := s.Key(0), s.Key(1), Is(c.Args[0], "RENAMENX")
	if !src.Exists() {
		return Reply{}, ErrNoKey
	}
	does := !nx || !dst.Exists()
	if does && src != dst {
		copyValue(dst, src, src.Expiry())
		src.Delete()
	}
	if nx {
		return Bool(does), nil
	}
	return OK(), nil
}

// copyReplace is COPY's option REPLACE.
const copyReplace uint16 = 1

func parseCopy(c *Call) error {
	for i := 3; i < len(c.Args); i++ {
		switch {
		case Is(c.Args[i], "REPLACE"):
			c.Options |= copyReplace
		case Is(c.Args[i], "DB") && i+1 < len(c.Args):
			i++
			if err := parseTargetDB(c, c.Args[i]); err != nil {
				return err
			}
		default:
			return ErrSyntax
		}
	}
	if c.TargetDB != c.DB && c.Env.Cluster {
		return errCopyInCluster
	}
	if c.TargetDB == c.DB && string(c.Args[1]) == string(c.Args[2]) {
		return errSameObject
	}
	return nil
}

func copyKey(s *MultiKey, c *Call) (Reply, error) {
	src, dst := s.Key(0), s.Key(1)
	ok := src.Exists() && (c.Options&copyReplace != 0 || !dst.Exists())
	if ok {
		copyValue(dst, src, src.Expiry())
	}
	return Bool(ok), nil
}

// parseTargetDB reads the database that a key goes to.
func parseTargetDB(c *Call, arg []byte) (err error) {
	c.TargetDB, err = c.Env.ParseDB(arg)
	return err
}

func parseMove(c *Call) error {
	if c.Env.Cluster {
		return ErrNotInCluster("MOVE")
	}
	err := parseTargetDB(c, c.Args[2])
	if err == nil && c.TargetDB == c.DB {
		err = errSameObject
	}
	return err
}

// move moves a key to another database, unless there is one of its name.
func move(s *MultiKey, _ *Call) (Reply, error) {
	src, dst := s.Key(0), s.Key(1)
	does := src.Exists() && !dst.Exists()
	if does {
		copyValue(dst, src, src.Expiry())
		src.Delete()
	}
	return Bool(does), nil
}

func parseMSetNX(c *Call) error {
	if len(c.Args)%2 == 0 {
		return ErrArity("msetnx")
	}
	return nil
}

// msetNX sets keys if none of them exists. Of a key that is named twice the last value counts.
func msetNX(s *MultiKey, c *Call) (Reply, error) {
	for i := range s.Keys() {
		if s.Key(i).Exists() {
			return Bool(false), nil
		}
	}
	done := make(map[*Tx]bool, s.Keys())
	for i := s.Keys() - 1; i >= 0; i-- {
		if tx := s.Key(i); !done[tx] {
			done[tx] = true
			tx.Put(c.Args[2+2*i], 0)
		}
	}
	return Bool(true), nil
}

// ParseDB reads the number of a database that clients may use.
func (w *Env) ParseDB(arg []byte) (uint8, error) {
	switch n, err := ParseInt32(arg); {
	case err != nil:
		return 0, err
	case n < 0 || n >= int64(w.Databases):
		return 0, ErrDBIndex
	default:
		return uint8(n), nil
	}
}

// ErrNotInCluster answers a command about databases on the cluster view.
func ErrNotInCluster(command string) Fault {
	return Fault("ERR " + command + " is not allowed in cluster mode")
}

// ParseInt32 reads a decimal number that has to fit 32 bits, as in Redis.
func ParseInt32(b []byte) (int64, error) {
	n, ok := version.ParseInteger(b)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n != int64(int32(n)):
		return 0, ErrInt32
	}
	return n, nil
}

// copyValue makes the key what another one is, which expires at a Unix ms, or never: 0.
func copyValue(tx *Tx, from *Tx, expiry int64) {
	k, _ := from.Kind()
	if k == version.String {
		value, _ := from.Get()
		tx.Put(value, expiry)
		return
	}
	e := Replacement(k, expiry)
	if k == version.Stream {
		e.Changes = Copy(from.View())
		tx.Edit(e)
		return
	}
	if k == version.List {
		e.Push = &version.Push{}
	}
	for name, value := range from.View().All() {
		if k == version.List {
			e.Push.Values = append(e.Push.Values, value)
		} else {
			e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: value})
		}
	}
	tx.Edit(e)
}
