package collation

import (
	"bufio"
	"compress/gzip"
	"embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

//go:embed tables/*.gz
var tableFiles embed.FS

// tables are in the order of their numbers. Each is read when it is first used.
var tables = [...]func() *table{
	lazyTable("general"), lazyTable("uca400"), lazyTable("uca520"), lazyTable("uca900"),
}

// weight is a position in the order of a table. Apart from the table "general", whose weights are
// code points, there are three ranges: accents, listed characters, and from firstImplicit on those
// that sort by their code points, such as Han.
type weight = uint32

const (
	firstListed   weight = 0x200
	firstImplicit weight = 0xFB00 << 15
)

// table holds the weights of all characters. It is safe for concurrent use.
type table struct {
	starts  []rune     // the first character of each run, in ascending order
	runs    [][]weight // the weights of that character; the last one grows by one within the run
	general bool       // each character has one weight, which is a code point

	asciiWeights []weight  // distinct, in ascending order
	asciiBase    byte      // the code of asciiWeights[0]
	asciiCodes   [256]byte // by byte of a text; 0 if it has no weight, or is not ASCII
	// The codes of the vowels and final consonants into which Korean syllables expand.
	firstJamo, lastJamo rune

	// representatives map the key of a character to the one that stands for all with that key.
	representatives, accentedRepresentatives func() map[string]rune
}

func lazyTable(name string) func() *table {
	return sync.OnceValue(func() *table {
		t := &table{general: name == "general"}
		if err := t.read(name); err != nil {
			panic(fmt.Errorf("collation: read the embedded table %s: %w", name, err))
		}
		t.assignCodes()
		t.representatives = sync.OnceValue(func() map[string]rune { return t.index(false) })
		t.accentedRepresentatives = sync.OnceValue(func() map[string]rune { return t.index(true) })
		return t
	})
}

func (t *table) read(name string) error {
	file, err := tableFiles.Open("tables/" + name + ".gz")
	if err != nil {
		return err
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		var numbers []weight
		for field := range strings.FieldsSeq(lines.Text()) {
			n, err := strconv.ParseUint(field, 16, 32)
			if err != nil {
				return err
			}
			numbers = append(numbers, weight(n))
		}
		t.starts, t.runs = append(t.starts, rune(numbers[0])), append(t.runs, numbers[1:])
	}
	return lines.Err()
}

// maxWeights is the greatest number of weights of one character.
const maxWeights = 8

// lookup returns the weights of c, in room.
func (t *table) lookup(room *[maxWeights]weight, c rune) []weight {
	i, found := slices.BinarySearch(t.starts, c)
	if !found {
		i--
	}
	weights := append(room[:0], t.runs[i]...)
	if len(weights) > 0 {
		weights[len(weights)-1] += weight(c - t.starts[i])
	}
	return weights
}

// characterKey returns the key of a single character.
func (t *table) characterKey(c rune, accents bool) string {
	var room [32]byte
	key := string(t.appendWeights(room[:0], string(c)))
	if accents {
		return withAccents(key, string(t.appendAccents(room[:0], string(c))))
	}
	return key
}

// implicitCharacter returns the character that a weight was computed from, or U+FFFD.
func implicitCharacter(w weight) rune {
	const tangut, end = 0x17000, 0xFC00 << 15
	switch {
	case w < firstImplicit || w >= end:
		return utf8.RuneError
	case w < commonHanWeights:
		return tangut + rune(w-firstImplicit)
	}
	return rune((w - firstImplicit) % (0x40 << 15))
}

// index returns the representative of each key: the first character with it, unless its lower case
// or its usual form has the key too. Characters that sort by their own code point are left out.
func (t *table) index(accents bool) map[string]rune {
	byKey := make(map[string]rune)
	for i, start := range t.starts[:len(t.starts)-1] {
		if w := t.runs[i]; len(w) == 1 && implicitCharacter(w[0]) == start {
			continue
		}
		for c := start; c < t.starts[i+1] && utf8.ValidRune(c); c++ {
			key := t.characterKey(c, accents)
			if _, seen := byKey[key]; seen || key == "" && c < utf8.RuneSelf {
				continue
			}
			usual := implicitCharacter(decodeImplicit(key))
			for _, preferred := range []rune{c, unicode.ToLower(c), usual} {
				if t.characterKey(preferred, accents) == key {
					byKey[key] = preferred
				}
			}
		}
	}
	return byKey
}

// representative returns the character that stands for all whose key is the given one.
func (t *table) representative(key string, accents bool) rune {
	byKey := t.representatives
	if accents {
		byKey = t.accentedRepresentatives
	}
	if c, ok := byKey()[key]; ok {
		return c
	}
	return implicitCharacter(decodeImplicit(key))
}

func (t *table) fold(c rune, accents bool) rune {
	if t.general {
		var room [maxWeights]weight
		if c = rune(t.lookup(&room, c)[0]); c < utf8.RuneSelf {
			return unicode.ToLower(c)
		}
		return c
	}
	return t.representative(t.characterKey(c, accents), accents)
}
