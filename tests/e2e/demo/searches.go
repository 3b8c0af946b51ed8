package demo

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// Searches returns n searches, each a list of distinct words in lower case that one of the messages
// has in that order. Each has the given number of words, of at least minLetters ASCII letters.
func Searches(all []Message, n, words, minLetters int) [][]string {
	var searches [][]string
	r := rand.New(rand.NewPCG(uint64(words), uint64(minLetters)))
	for _, i := range r.Perm(len(all)) {
		var found []string
		for word := range strings.FieldsSeq(strings.ToLower(all[i].Content)) {
			word = strings.TrimRight(word, ".,:")
			if len(word) >= minLetters && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") == "" &&
				!slices.Contains(found, word) {
				found = append(found, word)
			}
		}
		if len(found) >= words && len(searches) < n {
			searches = append(searches, found[r.IntN(len(found)-words+1):][:words])
		}
	}
	return searches
}
