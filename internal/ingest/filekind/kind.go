// Package filekind recognizes files that must not be imported as text, such as archives, settings and tables.
package filekind

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// Almost any line with a space is a valid record of the text format, so other kinds of files would be
// stored as garbage. They are recognized by these rules:
//
//   - Content decides. Lines of a key and a value are text under any file name.
//   - A kind needs its syntax on the first few lines, apart from comments and continuations. The first
//     other line ends the search, so ordinary text in a stream is not delayed.
//   - Syntax that is also plausible as text, such as "a=1 b", counts too. Only the user knows which it is.
//   - If the file name suggests a kind, half of the first lines are enough. So is a section header on the first.
//   - Syntax that is common in text, such as "Sign in: x" or "title:My Shop", counts only under such a file
//     name, and needs more than half of the lines. A setting that repeats, as in "user:a" and "user:b", is a key prefix.

// Kind is a kind of file that must not be read as text.
type Kind struct {
	Name   string // completes "the file looks like"
	Advice string // how to import it

	extensions []string
	// sure and plausible match lines of this kind. Only the latter are plausible as text too.
	sure, plausible *regexp.Regexp
	// loose matches lines that are common in text too. Its match identifies the setting.
	loose *regexp.Regexp
	// enough is the number of sure lines that settles the matter whatever follows.
	enough int
	// repeats is set if plausible lines count toward enough. As text, they would overwrite each other.
	repeats bool
	// multiline is set if quoted values and a final backslash continue on the next line.
	multiline bool
}

const (
	convertAdvice = "convert it to a JSON object of keys and values"
	envName       = `[A-Za-z_]\w*`
	settingName   = `([\pL\d_./-]|\\.|\[\d+\])+`
	// shellVariable matches the ways in which shells print and declare a variable.
	shellVariable = `(export|declare|typeset|readonly|local)(\s+-[-a-zA-Z]+)+\s+` + envName + `(=|$)|` +
		`(declare|typeset|readonly)\s+[A-Z_][A-Z\d_]*=|\$[Ee]nv:` + envName + `\s*=`
	redisCommand = `([MP]?SETEX|M?SET(NX)?|HM?SET|HSETNX|[LR]PUSH|[SZX]ADD|GEOADD|PFADD|SETBIT|DEL|UNLINK|P?EXPIRE(AT)?|SELECT|` +
		`[HZ]?INCRBY(FLOAT)?|INCR|DECR(BY)?|[HX]DEL|[LSZ]REM|XGROUP|` +
		`(BF|CF|CMS|TOPK|TDIGEST|TS|JSON|FT|GRAPH)\.(M?ADD(NX)?|M?SET|INSERT|RESERVE|CREATE|\w*INCRBY|INITBY\w+|ARRAPPEND|MERGE|SUGADD|LOADCHUNK|QUERY))`
)

// comment also matches the fence around a file that was copied from Markdown.
var comment = regexp.MustCompile("^([#!;]|// |```)")

var (
	sectionHeader = regexp.MustCompile(`^\[+[^\]]+\]+\s*$`)
	// typicalKey matches a line of text whose key is like user:1 or a URL.
	typicalKey = regexp.MustCompile(`^[^\s=:]+:(\d+[\s:]|//)`)
)

// kinds is in order of preference.
var kinds = []Kind{
	{
		Name: "JSON", Advice: "import it as NDJSON", enough: 1,
		sure: regexp.MustCompile(`^\s*(\[\s*)?\{\s*"([^"\\]|\\.)*"\s*:|^\s*(\[\s*\{?|\{)\s*$`),
	},
	{
		Name: "XML", Advice: convertAdvice, enough: 1, extensions: []string{".xml", ".config", ".plist", ".resx"},
		sure:  regexp.MustCompile(`^<(\?xml|!DOCTYPE) `),
		loose: regexp.MustCompile(`^<.*>\s*$`),
	},
	{
		Name: "Redis commands", Advice: "send it to a node's Redis port with redis-cli --pipe", enough: 2, repeats: true, extensions: []string{".redis"},
		sure:      regexp.MustCompile(`^(` + redisCommand + ` \S+ |(MULTI|FLUSHALL|FLUSHDB|[*$]\d+)$)`),
		plausible: regexp.MustCompile(`^((?i)` + redisCommand + `|APPEND|RENAME|RESTORE|AUTH) .`),
	},
	{
		Name: "a .env file", Advice: convertAdvice, enough: 3, extensions: []string{".env", ".envrc", ".sh", ".csh", ".fish"}, multiline: true,
		sure:      regexp.MustCompile(`^(` + shellVariable + `|export\s+` + envName + `=|[A-Z]+_[A-Z\d_]*=[^\s=]|[A-Z\d]+=[^\s=]+\s|` + envName + `=(["']|\S*$))`),
		plausible: regexp.MustCompile(`^` + envName + `=`),
		loose:     regexp.MustCompile(`^(?i:export|declare|typeset|readonly|local|env|setenv|setx?|unset)\s+(-\w+\s+)*"?` + envName),
	},
	{
		Name: "YAML", Advice: convertAdvice + ", as with yq -o json", enough: 3, extensions: []string{".yaml", ".yml"},
		sure:      regexp.MustCompile(`^(---( |$)|%YAML |(- +)?("[^"]*"|'[^']*'|[^\s:=]+):([ \x{a0}]|$))`),
		plausible: regexp.MustCompile(`^(- |[^\s=]+: )`),
		loose:     regexp.MustCompile(`^([^:{\[]|\{+\w+\}|\[\w+\])+:([\s\x{a0}]|$)`),
	},
	{
		Name: "a .properties, INI or TOML file", Advice: convertAdvice, enough: 3, multiline: true,
		extensions: []string{".properties", ".ini", ".toml", ".conf", ".cfg", ".cnf", ".prefs", ".env"},
		sure:       regexp.MustCompile(`^(\[+[^\]]+\]+\s*$|[a-z][\w-]*(\.[\w-]+|\[\d+\])+=[^\s=]|(export\s+)?(` + settingName + `|"[^"]*")(\s+[=:](\s|$)|: |=(["']|\S*$)))`),
		plausible:  regexp.MustCompile(`^(` + settingName + `\s*=|[\]}],?$)`),
		loose:      regexp.MustCompile(`^([^\s=]+=[^\s=]|[^\s:=]+:|(\S+\\ )+\S+|\S+( [\pL\d_.-]+)+\s+=|\p{Lu}\p{Ll}+( \pL+)+=)`),
	},
}

// Detect returns the kind that the input may be, or nil if it is text. name is the file's, or "". It consumes no line,
// and leaves read errors for the next read to report.
func Detect(l *ingest.Lines, name string) *Kind {
	candidates := make([]*evidence, len(kinds))
	for i := range kinds {
		candidates[i] = &evidence{kind: &kinds[i], named: kinds[i].suggestedBy(name)}
	}
	for line := range l.Ahead() {
		for _, e := range candidates {
			if e.undecided() && !ingest.Blank([]byte(line)) {
				e.add(line)
			}
		}
		if !slices.ContainsFunc(candidates, (*evidence).undecided) {
			break
		}
	}
	best := slices.MaxFunc(candidates, func(a, b *evidence) int { return cmp.Compare(a.verdict(), b.verdict()) })
	switch best.verdict() {
	case unlikely:
		return detectTable(l)
	case possible:
		return cmp.Or(detectTable(l), best.kind)
	}
	return best.kind
}

// suggestedBy reports whether a file name has one of the kind's extensions, as in app.yaml or .env.local.
func (k *Kind) suggestedBy(name string) bool {
	name = strings.ToLower(filepath.Base(name)) + "."
	return slices.ContainsFunc(k.extensions, func(extension string) bool { return strings.Contains(name, extension+".") })
}

// evidence counts the lines that speak for and against one kind.
type evidence struct {
	kind  *Kind
	named bool // the file name suggests the kind

	sure, plausible, against int
	comments                 int
	loose                    []string // has the matches of Kind.loose
	typical                  int      // counts those of them that also match typicalKey
	colons                   bool     // another of them ends its name with a colon
	sectioned                bool     // the first line is a section header of this kind

	continued bool // the last line ended with a backslash
	quote     byte // opened a value that is not closed yet, or 0
}

func (e *evidence) matches() int { return e.sure + e.plausible }

func (e *evidence) lines() int { return e.matches() + len(e.loose) + e.against }

// settled reports whether enough lines have matched.
func (e *evidence) settled() bool {
	if e.kind.repeats {
		return e.matches() >= e.kind.enough
	}
	return e.sure >= e.kind.enough
}

// undecided reports whether further lines matter.
func (e *evidence) undecided() bool {
	if e.settled() || e.lines() >= ingest.SampleRows {
		return false
	}
	return e.against == 0 || e.named
}

// verdict is how well the evidence supports a kind, in increasing order.
type verdict int

const (
	unlikely verdict = iota
	possible
	likely
	likelyAndNamed
)

// confirmsName reports whether the lines suffice for a file whose name suggests the kind.
func (e *evidence) confirmsName() bool {
	loose := len(e.loose) - e.typical
	against := e.against
	if !e.colons { // Only beside "title:My Shop" may "timeout:30 seconds" be a setting.
		against += e.typical
	}
	if e.matches() == 0 {
		return loose > against
	}
	return e.sectioned || e.matches()+loose >= against
}

func (e *evidence) verdict() verdict {
	switch {
	case e.named && e.confirmsName():
		return likelyAndNamed
	case e.matches() == 0 || e.against > 0:
		return unlikely
	case e.sure > 0 || e.comments > 0 || e.settled():
		return likely
	}
	return possible
}

// add takes the next line that is not blank.
func (e *evidence) add(line string) {
	trimmed := strings.TrimLeft(line, " \t")
	switch {
	case e.quote != 0:
		if strings.Count(line, string(e.quote))%2 == 1 {
			e.quote = 0
		}
		return
	case e.continued:
	case comment.MatchString(trimmed):
		e.comments++
		return
	case e.kind.sure.MatchString(trimmed):
		if e.lines() == 0 {
			e.sectioned = sectionHeader.MatchString(trimmed)
		}
		e.sure++
	case e.kind.plausible != nil && e.kind.plausible.MatchString(trimmed):
		e.plausible++
	case e.matches()+len(e.loose) > 0 && (trimmed != line || !strings.ContainsAny(line, " \t")):
		return // it is no record of text either
	case e.isLoose(trimmed):
		setting := e.kind.loose.FindString(trimmed)
		e.loose = append(e.loose, setting)
		if typicalKey.MatchString(trimmed) {
			e.typical++
		} else if strings.HasSuffix(setting, ":") {
			e.colons = true
		}
	default:
		e.against++
		return
	}
	if e.kind.multiline {
		e.continued = strings.HasSuffix(line, `\`)
		e.quote = openQuote(line)
	}
}

// isLoose reports whether a line counts as a further setting because of the file's name.
func (e *evidence) isLoose(line string) bool {
	if !e.named || e.kind.loose == nil {
		return false
	}
	setting := e.kind.loose.FindString(line)
	return setting != "" && !slices.Contains(e.loose, setting)
}

// openQuote returns the quote that starts the value of an assignment and is not closed, or 0.
func openQuote(line string) byte {
	_, value, _ := strings.Cut(line, "=")
	value = strings.TrimSpace(value)
	quoted := strings.HasPrefix(value, `"`) || strings.HasPrefix(value, "'")
	if quoted && strings.Count(value, value[:1])%2 == 1 {
		return value[0]
	}
	return 0
}
