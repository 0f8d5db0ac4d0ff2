package command

import "github.com/dynaring/dynaring/storage/version"

const errNotPositive = Fault("ERR value is out of range, must be positive")

// sAdd answers how many of the members are new.
func sAdd(tx *Tx, c *Call) Reply {
	added := tx.SetElements(version.Set, c.Args[2:], nil)
	tx.NoEvent = added == 0
	return Int(int64(added))
}

func sMembers(tx *Tx, c *Call) Reply { return Set(nameReplies(tx, c)...) }

func sMIsMember(tx *Tx, c *Call) Reply {
	v := tx.Collection(version.Set)
	list := make([]Reply, 0, len(c.Args)-2)
	for _, name := range c.Args[2:] {
		_, known := v.Get(name)
		list = append(list, Bool(known))
	}
	return Array(list...)
}

func parseSPop(c *Call) (err error) {
	switch len(c.Args) {
	case 2:
		c.Amount = 1
		chooseWindow(c, 1)
		return nil
	case 3:
		if c.Amount, err = ParseInt(c.Args[2]); err != nil || c.Amount < 0 {
			return errNotPositive
		}
		chooseWindow(c, c.Amount)
		return nil
	}
	return ErrSyntax
}

// sPop handles SPOP. It answers one member, or with a count a set.
func sPop(tx *Tx, c *Call) Reply {
	e := version.Edit{Kind: version.Set}
	var list []Reply
	eachRandom(tx.Collection(version.Set), c.Amount, func(name, _ []byte) {
		list = append(list, Bulk(name))
		e.Changes = append(e.Changes, version.FieldChange{Name: name})
	})
	if len(list) > 0 {
		tx.Edit(e)
	}
	switch {
	case len(c.Args) > 2:
		return Set(list...)
	case len(list) == 0:
		return Reply{}
	}
	return list[0]
}

func parseSRandMember(c *Call) (err error) {
	switch len(c.Args) {
	case 2:
		c.Amount = 1
	case 3:
		c.Amount, err = parseRandomCount(c.Args[2])
	default:
		err = ErrSyntax
	}
	chooseWindow(c, c.Amount)
	return err
}
