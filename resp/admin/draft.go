package admin

// Draft is a configuration that no server uses yet: Redis's defaults, changed by the lines of a
// redis.conf.
type Draft struct{ config *config }

// NewDraft returns a draft with Redis's defaults.
func NewDraft() (*Draft, error) {
	c, err := newConfig(nil, new(Options))
	return &Draft{c}, err
}

// Find returns the current name of a parameter, given that or its alias, and whether CONFIG SET
// can set it. The name is "" if there is no such parameter.
func (d *Draft) Find(name string) (now string, settable bool) {
	p := d.config.byName[name]
	if p == nil {
		return "", false
	}
	return p.name, p.kind != immutable && p.kind != guarded
}

// Set sets a settable parameter. The error is about the value only, and does not name the
// parameter.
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

// TLS returns the values of the parameters for TLS.
func (d *Draft) TLS() TLSSettings { return newTLSSettings(d.config.named) }

// Changed returns the parameters that were set.
func (d *Draft) Changed() []Parameter { return d.config.changed() }

// Names returns the names of all parameters.
func (d *Draft) Names() (names []string) {
	for _, p := range d.config.all {
		names = append(names, p.name)
	}
	return names
}

// CheckParameters returns the error with which [New] would refuse some [Options.Parameters].
func CheckParameters(list []Parameter, node Protections) error {
	c, err := newConfig(nil, &Options{Protections: node})
	if err != nil {
		return err
	}
	for _, p := range list {
		if _, err := c.set([]Parameter{p}, nil); err != nil {
			return errParameter(p, err)
		}
	}
	return c.checkSafeguards(list)
}
