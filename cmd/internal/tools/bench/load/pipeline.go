package load

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// pipeline is a batch of encoded commands. All keys have the same length, and so have all
// values, so the next batch is made by overwriting them in place.
type pipeline struct {
	bytes     []byte
	keys      []int    // where the digits of each key begin
	repeats   []repeat // of keys
	randoms   []span   // the random numbers
	values    []int    // where each value begins
	valueSize int
	digits    int  // of each key
	hashes    int  // as in Request
	mayMiss   bool // likewise
	quotes    bool // a command has a string of a reply as an argument
	commands  []command
	waits     bool // the last command waits for a replica
}

// span locates some bytes of a pipeline.
type span struct{ from, to int }

// repeat says where the digits of a key begin, and where they are repeated.
type repeat struct{ original, copy int }

// command is one command of a pipeline.
type command struct {
	span
	key     span // its first argument
	follows bool // it is sent only when the earlier commands are answered
	quote   int  // which string of their replies is an argument, counted from 1; 0: none is
	quoteAt int  // where that argument belongs
}

// newPipelines returns the pipelines of a load, which a client sends one after the other.
func newPipelines(l Load, wait string) (all []pipeline) {
	if !l.Mix {
		return []pipeline{newPipeline(l, wait)}
	}
	requests := slices.Repeat([]string{l.Words}, mixPeriod*l.Pipeline)
	for i := rand.IntN(mixPeriod); i < len(requests); i += mixPeriod { // clients do not write in step
		requests[i] = l.Filler.Words
	}
	for batch := range slices.Chunk(requests, l.Pipeline) {
		r := l.Request
		r.Words = strings.Join(batch, " ; ")
		all = append(all, newPipeline(r.Singly(), wait))
	}
	return all
}

func newPipeline(l Load, wait string) (p pipeline) {
	p.valueSize, p.digits, p.hashes, p.mayMiss = l.ValueSize, max(KeyDigits, len(strconv.Itoa(l.Numbers-1))), l.Hashes, l.MayMiss
	for range l.Pipeline {
		for trip, commands := range strings.Split(l.Words, " | ") {
			for i, text := range strings.Split(commands, " ; ") {
				p.addCommand(text, trip > 0 && i == 0)
			}
		}
	}
	if p.waits = wait != "" && !l.ReadOnly; p.waits {
		p.addCommand(wait, false)
	}
	return p
}

func (p *pipeline) addCommand(text string, follows bool) {
	words, c := strings.Fields(text), command{follows: follows}
	c.from = len(p.bytes)
	p.bytes = fmt.Appendf(p.bytes, "*%d\r\n", len(words))
	for i, word := range words {
		if quote, ok := strings.CutPrefix(word, "^"); ok {
			c.quote, _ = strconv.Atoi(quote)
			c.quoteAt, p.quotes = len(p.bytes), true
		} else if at := p.addWord(word); i == 1 {
			c.key = at
		}
	}
	c.to = len(p.bytes)
	p.commands = append(p.commands, c)
}

// sign matches what choose replaces in a word.
var sign = regexp.MustCompile(`^@$|#|&|%+`)

// addWord encodes a word, with room for what its signs stand for.
func (p *pipeline) addWord(word string) span {
	room := func(sign string) string {
		switch sign {
		case "@":
			return strings.Repeat("0", p.valueSize)
		case "#", "&":
			return strings.Repeat("0", p.digits)
		}
		return sign
	}
	text := sign.ReplaceAllStringFunc(word, room)
	p.bytes = fmt.Appendf(p.bytes, "$%d\r\n", len(text))
	begin, grown := len(p.bytes), 0
	for _, found := range sign.FindAllStringIndex(word, -1) {
		at, sign := begin+grown+found[0], word[found[0]:found[1]]
		switch sign {
		case "@":
			p.values = append(p.values, at)
		case "#":
			p.keys = append(p.keys, at)
		case "&":
			p.repeats = append(p.repeats, repeat{p.keys[len(p.keys)-1], at})
		default:
			p.randoms = append(p.randoms, span{at, at + len(sign)})
		}
		grown += len(room(sign)) - len(sign)
	}
	p.bytes = append(append(p.bytes, text...), "\r\n"...)
	return span{begin, begin + len(text)}
}

// noise is the source of values. It cannot be compressed.
var noise = func() []byte {
	b := make([]byte, 2*MaxValueSize)
	rand.NewChaCha8([32]byte{}).Read(b)
	return b
}()

// Value returns the ith value of a size. The caller must not change it.
func Value(i, size int) []byte {
	at := i * 7919 % (len(noise) - size)
	return noise[at : at+size]
}

// choose gives each command its next keys, and random values and numbers.
func (p pipeline) choose(next func() int) {
	for _, at := range p.values {
		copy(p.bytes[at:], Value(rand.IntN(len(noise)), p.valueSize))
	}
	for i := 0; i < len(p.keys); i++ {
		number := next()
		if p.hashes > 0 {
			p.putNumber(p.keys[i], number%p.hashes)
			i, number = i+1, number/p.hashes
		}
		p.putNumber(p.keys[i], number)
	}
	for _, r := range p.repeats {
		copy(p.bytes[r.copy:], p.bytes[r.original:][:p.digits])
	}
	for _, r := range p.randoms {
		p.bytes[r.from] = byte('1' + rand.IntN(9)) // Redis takes no integer that begins with 0
		for at := r.from + 1; at < r.to; at++ {
			p.bytes[at] = byte('0' + rand.IntN(10))
		}
	}
}

func (p pipeline) putNumber(at, number int) {
	for digit := at + p.digits - 1; digit >= at; digit-- {
		p.bytes[digit] = byte('0' + number%10)
		number /= 10
	}
}
