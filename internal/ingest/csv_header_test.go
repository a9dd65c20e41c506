package ingest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

func TestRepeatedHeaderIsSkipped(t *testing.T) {
	t.Parallel()
	const warning = "warning: skipped line 3, which repeats the header; further repeats are skipped too"
	checkTables(t, []tableCase{
		{in: "key,value\na,1\nkey,value\nb,2\n\"key\",\"value\",", want: []string{"2: a=1", "4: b=2", warning}},
		{in: "id,n\n1,a\nid,n\n2,b", layout: Layout{Header: true}, want: []string{"2: 1=a", "4: 2=b", warning}},
		{in: "id,n,\n1,a,\nid ,n\n2,n,", template: "{id}", want: []string{`2: 1={"id":"1","n":"a"}`, `4: 2={"id":"2","n":"n"}`, warning}},
		{in: "id\n1\nid", template: "{id}", want: []string{`2: 1={"id":"1"}`, warning}},
		{in: "id,n\n1,a\n\ufeffn,id\nb,2\nn,id", template: "{id}",
			want: []string{`2: 1={"id":"1","n":"a"}`, `4: 2={"n":"b","id":"2"}`, "warning: skipped line 5..."}},
		{in: "a1,1\nb2,2\na1,1", want: []string{"1: a1=1", "2: b2=2", "3: a1=1", "warning: 1 record replaces..."}},
		{in: "key,value\nkey,value", layout: Layout{NoHeader: true}, want: []string{"1: key=value", "2: key=value", "warning: 1 record replaces..."}},
	})
}

func TestRowWithTheSelectedNamesCausesAWarning(t *testing.T) {
	t.Parallel()
	warning := func(line int, names string) string {
		return fmt.Sprintf("warning: line %d looks like a header because it has %s, but is read as data; "+
			"import with --header-line %[1]d if it is the header, or split the file there if it starts another table", line, names)
	}
	const titled = "Date,May,\n,,\nDate,Sales,Staff\n1,2,3"
	checkTables(t, []tableCase{
		{in: titled, template: "{date}", layout: Layout{ValueColumn: "2"}, want: []string{"3: Date=Sales", "4: 1=2", warning(3, `"date"`)}},
		{in: titled, template: "{date}", layout: Layout{HeaderLine: 3}, want: []string{`4: 1={"Date":"1","Sales":"2","Staff":"3"}`}},
		{in: "id,May\na,b,id", template: "{id}", want: []string{"2! expected 2 columns, found 3", warning(2, `"id"`)}},
		{in: "a,b\na,1\nb,a", template: "{a}{b}", layout: Layout{ValueColumn: "1"}, want: []string{"2: a1=a", "3: ba=b", warning(3, `"a", "b"`)}},
		{in: "key,value\nValue,Key", want: []string{"2: Value=Key", warning(2, `"key", "value"`)}},
		{in: "id,n\nn,id", layout: Layout{Header: true}, want: []string{"2: n=id", warning(2, `"id", "n"`)}},
		{in: "Pipes\t3\"\nkey\tvalue", want: []string{`1: Pipes=3"`, "2: key=value", warning(2, `"key", "value"`)}},
		{in: "a,1\nkey,value", want: []string{"1: a=1", "2: key=value", "warning: line 2..."}},
	})
	late := strings.Repeat("# remark\n", 25) + "key;value\n"
	if _, warnings := readTable(late, Layout{}); !strings.Contains(warnings, "--header-line 26") {
		t.Errorf("a late header with another delimiter: %q", warnings)
	}
	many := "key,value\n" + strings.Repeat("value,key\n", 100)
	if _, warnings := readTable(many, Layout{}); strings.Count(warnings, "--header-line") != 10 || !strings.Contains(warnings, "not listed") {
		t.Errorf("many such rows: %q", warnings)
	}
}

func TestColumnsOfOneNameAreNumbered(t *testing.T) {
	t.Parallel()
	const warning = `warning: several columns have the same name, so the later ones are read as `
	checkTables(t, []tableCase{
		{in: "id,a,a,a\n1,x,y,z", template: "{id}", want: []string{`2: 1={"id":"1","a":"x","a_2":"y","a_3":"z"}`, warning + `"a_2", "a_3"`}},
		{in: "id,a,a,A_2,a_3,a_3\n1,2,3,4,5,6", template: "{a_2}",
			want: []string{`2: 4={"id":"1","a":"2","a_4":"3","A_2":"4","a_3":"5","a_3_2":"6"}`, warning + `"a_4", "a_3_2"`}},
		{in: "id,a,a,A,A\n1,2,3,4,5", template: "{id}", layout: Layout{ValueColumn: "a_2"}, want: []string{"2: 1=3", warning + `"a_2", "A_3"`}},
		{in: "id,id\n1,2", template: "{id}/{id_2}", want: []string{`2: 1/2={"id":"1","id_2":"2"}`, warning + `"id_2"`}},
		{in: "id,a,a\n1,x,y", template: "{id}", layout: Layout{ValueColumn: "a"}, want: []string{"2: 1=x", warning + `"a_2"`}},
		{in: "id,a,a\n1,x,y", template: "{id}", layout: Layout{ValueColumn: "a_2"}, want: []string{"2: 1=y", warning + `"a_2"`}},
		{in: "id,a,a,b\n1,x,y,z", template: "{id}", layout: Layout{ValueColumn: "b"}, want: []string{"2: 1=z"}},
	})
}

func TestMissingHeaderIsSearchedFor(t *testing.T) {
	t.Parallel()
	remarks := func(n int) string { return strings.Repeat("# remark\n", n) }
	for _, test := range []struct {
		in, template string
		layout       Layout
		line         int // 0 if none must be suggested
	}{
		{"Report,May,\n,,\nid,a,b\n1,2,3", "{id}", Layout{}, 3},
		{remarks(25) + "ID;a\n1;2", "{id}", Layout{}, 26},
		{remarks(25) + "id\n1", "{id}", Layout{}, 26},
		{remarks(25) + "id,a,b\n1,2,3", "", Layout{KeyColumn: "id", ValueColumn: "b"}, 26},
		{remarks(25) + "key,a,value\n1,2,3", "", Layout{Header: true}, 26},
		{"Pipes\t3\"\nid\ta\n1\t2", "{id}", Layout{}, 2},
		{"Report\nid,a\n1,2\n3,4", "{id}", Layout{HeaderLine: 3}, 2},
		{"Report\n\nid,a\n1,2", "{id}", Layout{HeaderLine: 2}, 3},
		{remarks(999) + "id,a\n1,2", "{id}", Layout{}, 1000},
		{remarks(1000) + "id,a\n1,2", "{id}", Layout{}, 0},
		{"Id,ID\n1,2", "{id}", Layout{}, 0},
		{"7,a\n8,b\n1,c", "{1}", Layout{}, 0},
	} {
		var key *Template
		if test.template != "" {
			key = mustParse(t, test.template)
		}
		_, err := readSelection(SelectRows(strings.NewReader(test.in), test.layout, Dialect{}, key))
		if err == nil {
			t.Errorf("%.40q: no error", test.in)
			continue
		}
		_, number, _ := strings.Cut(err.Error(), "--header-line ")
		if line, _ := strconv.Atoi(number); line != test.line {
			t.Errorf("%.40q: %v, want line %d", test.in, err, test.line)
		}
		if test.line == 0 {
			continue
		}
		test.layout.HeaderLine = test.line
		if got, err := readSelection(SelectRows(strings.NewReader(test.in), test.layout, Dialect{}, key)); err != nil || !strings.Contains(got, ": 1=") {
			t.Errorf("%.40q with the suggested line: %q, %v", test.in, got, err)
		}
	}
}

func TestTemplateIsAdvisedOnlyForATableWithAHeader(t *testing.T) {
	t.Parallel()
	const rows = "1,Kettle,19\n1,Rake,12\n"
	for _, test := range []struct {
		in        string
		layout    Layout
		isAdvised bool
	}{
		{rows, Layout{}, false},
		{rows, Layout{KeyColumn: "1"}, false},
		{rows, Layout{KeyColumn: "1", NoHeader: true}, false},
		{rows, Layout{KeyColumn: "1", ValueColumn: "2"}, false},
		{"id,name,price\n" + rows, Layout{}, true},
		{"id,name,price\n" + rows, Layout{KeyColumn: "id"}, true},
		{"id,name,price\n" + rows, Layout{KeyColumn: "id", ValueColumn: "2"}, true},
	} {
		s := SelectRows(strings.NewReader(test.in), test.layout, Dialect{}, nil)
		s.CountRepeats()
		got, err := readSelection(s)
		if got = fmt.Sprint(got, err); strings.Contains(got, "--key-template") != test.isAdvised {
			t.Errorf("%q %+v: %s", test.in, test.layout, got)
		}
	}
}

func TestHeaderChosenByANumberCausesAWarning(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{in: "1,a\n2,1", template: "{1}", want: []string{`2: 2={"1":"2","a":"1"}`, `warning: line 1 ("1,a") is read as the header because it has "1"; ` +
			"a placeholder is a name in the header, so for a table without one, select columns by number with --key-column and --value-column"}},
		{in: "1,a\n2,b", template: "{1}", layout: Layout{HeaderLine: 1}, want: []string{`2: 2={"1":"2","a":"b"}`}},
		{in: "town,2020\na,5", template: "{town}/{2020}", want: []string{`2: a/5={"town":"a","2020":"5"}`}},
	})
}
