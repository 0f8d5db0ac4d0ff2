package antientropy

import (
	"math"
	"time"
)

// rateWindow is the time constant of a rate.
const rateWindow = 10 * time.Second

// rate is an exponentially decaying count of events a second.
type rate struct {
	sum float64
	at  time.Time
}

func (r *rate) decay(now time.Time) {
	r.sum *= math.Exp(-now.Sub(r.at).Seconds() / rateWindow.Seconds())
	r.at = now
}

func (r *rate) add(n float64, now time.Time) {
	r.decay(now)
	r.sum += n
}

// value returns events a second, or 0 if there are hardly any.
func (r rate) value(now time.Time) float64 {
	r.decay(now)
	if v := r.sum / rateWindow.Seconds(); v >= 0.05 {
		return v
	}
	return 0
}

// warmRate is a rate that is corrected for its first seconds, when its window is not full yet.
type warmRate struct {
	rate
	began time.Time
}

// minRateAge is the least time that a warmRate is computed over.
const minRateAge = time.Second

func (p *warmRate) add(n float64, now time.Time) {
	if p.value(now) == 0 {
		p.began = now
	}
	p.rate.add(n, now)
}

func (p warmRate) value(now time.Time) float64 {
	age := max(now.Sub(p.began), minRateAge)
	return p.rate.value(now) / (1 - math.Exp(-age.Seconds()/rateWindow.Seconds()))
}
