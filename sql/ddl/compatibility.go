package ddl

// Namespace options that the server interprets. All others are only stored.
const (
	// OptionCompatibility is [CompatibilityMySQL] in a namespace whose new tables get the
	// defaults of MySQL.
	OptionCompatibility = "compatibility"
	// OptionCollation is the default collation of such a namespace, in lower case.
	OptionCollation = "collation"

	CompatibilityMySQL = "mysql"
)

// MySQL reports whether new tables of the namespace get the defaults of MySQL: enforced foreign
// keys, collations and AUTO_INCREMENT counters.
func (n *Namespace) MySQL() bool { return n.Options[OptionCompatibility] == CompatibilityMySQL }

// Collation returns the collation that CREATE DATABASE declared, or "" if it declared none.
func (n *Namespace) Collation() string { return n.Options[OptionCollation] }
