package dialect

// storedPrograms has the alternative to each kind of stored program that is not supported.
var storedPrograms = map[string]string{
	"TRIGGER": "use CREATE FLOW to react to changes, or a generated column, DEFAULT or CHECK " +
		"for the row itself",
	"FUNCTION": "use CREATE PROCEDURE, or put the expression into a view or a generated column",
	"EVENT":    "use CREATE FLOW with a schedule",
}

// refuseStoredProgram returns an error for a statement about a trigger, function or event, and nil
// for any other. It consumes nothing. Dumps put DEFINER = account before the kind of object.
func (p *parser) refuseStoredProgram() error {
	ahead, verb := *p, p.word()
	if !ahead.accept(wordCreate) && !ahead.accept(wordAlter) && !ahead.accept(wordDrop) {
		return nil
	}
	ahead.accept("OR", "REPLACE")
	if ahead.accept("DEFINER") {
		const maxTokens = 4 // as in = 'root' @ '%'
		for n := 0; n < maxTokens && ahead.i < len(p.toks) && !ahead.is(wordView) &&
			!ahead.is("PROCEDURE") && storedPrograms[ahead.word()] == ""; n++ {
			ahead.i++
		}
	}
	if instead, ok := storedPrograms[ahead.word()]; ok {
		return p.refuse(verb+" "+ahead.word(), instead)
	}
	return nil
}
