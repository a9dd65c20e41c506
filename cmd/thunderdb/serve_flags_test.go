package main

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestServeHelpGroupsEveryFlag(t *testing.T) {
	t.Parallel()
	serve, _, err := newRootCommand().Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	help := serve.UsageString()
	serve.LocalFlags().VisitAll(func(f *pflag.Flag) {
		topic := annotation(f, topicKey)
		_, section, _ := strings.Cut(help, "\n"+topic+":\n")
		section, _, _ = strings.Cut(section, "\n\n")
		if !regexp.MustCompile(`(?m)^      --` + f.Name + `\s`).MatchString(section) {
			t.Errorf("--%s is not listed under its topic %q", f.Name, topic)
		}
	})
}

func TestErrorsNameFlagsAndKeepUserText(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"serve", "--store", "Config.Name"}, {"serve", "--peer", "Config.Name"}, {"serve", "--advertise", "Config.Name/"},
		{"serve", "--allow-host", "Config.Name:1"}, {"serve", "--join", "Config.Name:x:y"},
	} {
		var out bytes.Buffer
		code := run(t.Context(), args, nil, &out, &out)
		if text := out.String(); code != exitUsage || !strings.HasPrefix(text, "thunderdb: "+args[1]+" ") || !strings.Contains(text, args[2]) {
			t.Errorf("%q: exit code %d, %s", args, code, text)
		}
	}
}

func TestLogKeepsUserText(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	newLogFlags("info").logger(&out).Info("loaded", "key", "app/Config.Token")
	if !strings.Contains(out.String(), "key=app/Config.Token") {
		t.Errorf("the key was rewritten: %s", &out)
	}
}
