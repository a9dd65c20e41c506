package filekind

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

func TestDetectKind(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ name, in, want string }{
		{"", "# settings\nMOTD=good morning\n", ".env"},
		{"", "\ufeffexport HOST=db1\r\nexport PORT=5432\r\n", ".env"},
		{"", "KEY=\"-----BEGIN KEY-----\nsome text\n-----END KEY-----\"\nA=1", ".env"},
		{"", "motd=good morning\nport=1\n", ".env"},
		{".env.local", "motd=good morning\n", ".env"},
		{"", "host = db1\nport = 5432\n", ".properties"},
		{"", "! note\napp.motd=good \\\nmorning all\napp.port: 1\n", ".properties"},
		{"", "[db]\nhosts = [\n  \"a\", \"b\"\n]\n", "TOML"},
		{"a.properties", "host db1\nport = 5432\nuser = ada\n", ".properties"},
		{"a.properties", "host: db1\n", ".properties"},
		{"", "host: db1\nport: 5432\n", "YAML"},
		{"", "---\ndb:\n  motd: |\n    good morning\nlist:\n- a b\n", "YAML"},
		{"", strings.Repeat("# license\n", 100) + "- name: a\n  port: 1\n", "YAML"},
		{"", "```yaml\nhost:\u00a0db1\nmotd: good morning\n```\n", "YAML"},
		{"", "a: 1\nb: 2\nc: 3\nlog level: debug\n", "YAML"},
		{"", "app.name=My App\n", ".properties"},
		{"", "// note\n{\"a\":1}\n", "JSON"},
		{"", "BF.ADD seen u1\n", "Redis"},
		{"", "json.set a $ 1\nincr b\nany thing\n", "Redis"},
		{"", "[\n  {\"key\": \"a\"}\n]", "JSON"},
		{"", "<?xml version=\"1.0\"?>\n<a b=\"c\"/>\n", "XML"},
		{"de.yml", "Sign in: Anmelden\nSign out: Abmelden\n", "YAML"},
		{"de.yml", "Main menu:\n  Are you sure?: Sicher?\n  It's 5 o'clock: |\n    Es ist\n    so weit\n", "YAML"},
		{"a.properties", "title:My Shop\nmotd:good morning\n", ".properties"},
		{"a.properties", "Sign\\ in Anmelden\n", ".properties"},
		{"a.properties", "users['ada']=Ada L\nada@home=Ada L\n", ".properties"},
		{"", "servers[0].name=Main one\nservers[1].name=Spare one\n", ".properties"},
		{"a.properties", "timeout:30 seconds\ntitle:My Shop\n", ".properties"},
		{"smb.conf", "log file = a\nmax log size = 5\n", "INI"},
		{"a.ini", "[global]\nlog file=a\nmax size=5\n", "INI"},
		{"a.ini", "Window Title=My Shop\n", "INI"},
		{"", "declare -x HOST=\"db1\"\ndeclare -x OLDPWD\ndeclare -ax A=([0]=\"a\")\n", ".env"},
		{"", "typeset -x HOST=db1\nreadonly PORT=1\n", ".env"},
		{"", "$env:HOST = \"db1\"\n", ".env"},
		{"a.env", "setenv HOST db1\nsetenv PORT 1\n", ".env"},
		{"a.xml", "<entry key=\"a\">b</entry>\n", "XML"},

		{"a.env", "HOST db1\nPORT 5432\n", ""},
		{"a.yaml", "user:1 Ada\nerror not found: a\n", ""},
		{"a.properties", "# note\nhost db1\nsum a = b\n", ""},
		{"a.properties", "user:1 Ada\norder:2 tea\n", ""},
		{"a.properties", "user:ada Ada\nuser:bob Bob\n", ""},
		{"a.properties", "url http://a/?b=c\nopts a=b\n", ""},
		{"a.yml", "ada {\"age\": 36}\n", ""},
		{"a.conf", "http://a/b page\n", ""},
		{"", "title:en My Shop\nmotd:en good morning\n", ""},
		{"", "e1 not found: a\ne2 not found: b\n", ""},
		{"", "declare to state\n", ""},
		{"", "readonly mode=on\n", ""},
		{"", "servers[0].name Main one\n", ""},
		{"a.redis", "user:1 Ada\n", ""},
		{"", "YWJj= one\nQQ== two\n", ".env"},
		{"", "cn=ada,dc=org admin\nyear=2024/month=1 sum\n", ".env"},
		{"", "CN=ada,DC=org admin\n", "CSV"},
		{"", "[a] [b]\n", ""},
		{"", "/p?id=1 page\n", ""},
		{"", "note: first\nplain second\n", ""},
		{"", "total =A1+B1\n", ".properties"},
		{"", "#tag one\n#other two\n", ""},
		{"", "{user}:1 Ada\n[a] b\n", ""},
		{"", "ts.host db1\nts.port 1\n", ""},
		{"", "set a group\n", "Redis"},
		{"", "fe80:: router\n", "YAML"},
		{"", "", ""},
	} {
		lines := ingest.NewLines(iotest.OneByteReader(strings.NewReader(test.in)), nil, 1<<20)
		kind := Detect(lines, test.name)
		if (kind != nil) != (test.want != "") || kind != nil && !strings.Contains(kind.Name, test.want) {
			t.Errorf("%s %q: got %+v, want %q", test.name, test.in, kind, test.want)
		}
		if line, _ := lines.Line(); !strings.HasPrefix(strings.TrimPrefix(test.in, "\ufeff"), string(line)) || lines.Number() != 1 {
			t.Errorf("%q: the first line is now %q", test.in, line)
		}
	}
}

func TestDetectKindReadsOnlyOneLineOfText(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"a 1\n", "nospace\n"} {
		rest := strings.NewReader("b 2\n")
		if kind := Detect(ingest.NewLines(io.MultiReader(strings.NewReader(line), rest), nil, 1<<20), ""); kind != nil || rest.Len() == 0 {
			t.Errorf("%q: got %+v with %d bytes left", line, kind, rest.Len())
		}
	}
}
