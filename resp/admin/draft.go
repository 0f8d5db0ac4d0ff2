package admin

// Draft holds parameters that no server uses yet: what the lines of a redis.conf make of Redis's
// defaults.
type Draft struct{ config *config }

// NewDraft returns a draft with Redis's defaults.
func NewDraft() (*Draft, error) {
	c, err := newConfig(nil)
	return &Draft{c}, err
}

// Find returns the present name of a parameter, which may have an older one too, and whether
// CONFIG SET can set it. The name is "" if there is no such parameter.
func (d *Draft) Find(name string) (now string, settable bool) {
	p := d.config.byName[name]
	if p == nil {
		return "", false
	}
	return p.name, p.kind != immutable && p.kind != guarded
}

// Set sets a parameter that can be set. The error says what is wrong with the value alone.
func (d *Draft) Set(name, value string) error {
	c := d.config
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.byName[name]
	parsed, err := p.parse(c.mu.values[p], value)
	if err == nil {
		c.mu.values[p], c.mu.set[p] = parsed, true
	}
	return err
}

// Value returns the value of a parameter.
func (d *Draft) Value(name string) string { return d.config.named(name) }

// Changed returns the parameters that were set.
func (d *Draft) Changed() []Parameter { return d.config.changed() }

// Ignored judges a line of a redis.conf that the server never gets: its parameter is only set at a
// start, and no flag stands for it. It returns a warning if the line would protect or bound something,
// and whether the line differs from the default at all.
func (d *Draft) Ignored(name, value string) (warning string, differs bool) {
	c := d.config
	p := c.byName[name]
	c.mu.Lock()
	c.mu.values[p] = value
	c.mu.Unlock()
	return c.warning(p), value != p.byDefault
}

// Names returns the names of all parameters.
func (d *Draft) Names() (names []string) {
	for _, p := range d.config.all {
		names = append(names, p.name)
	}
	return names
}
