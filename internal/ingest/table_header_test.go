package ingest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/ingesttest"
)

func TestTitlesAreSkippedIfTheyCannotBeRecords(t *testing.T) {
	t.Parallel()
	remarks := strings.Repeat("# remark\n", 25)
	checkTables(t, []tableCase{
		{"Report,\nkey,value\na,1", "", "3: a=1"},
		{"Sales, March\nkey,value\na,1", "", "3: a=1"},
		{remarks + "key;value\na;1,5", "", "27: a=1,5"},
		{remarks + "ID;a\n1;2", "--key-template '{id}'", `27: 1={"ID":"1","a":"2"}`},
		{remarks + "id\n1", "--key-template '{id}'", `27: 1={"id":"1"}`},
		{"Report,May,\n,,\nid,a,b\n1,2,3", "--key-template '{id}'", `4: 1={"id":"1","a":"2","b":"3"}`},
		{"Prices,March\n\nsku,price\nP1,5", "--key-column 'sku' --value-column 'price'", "4: P1=5"},
		{"x,y\nID,name,mail\n1,a,m", "--key-column 'mail' --value-column 'id'", "3: m=1"},
		{"Price list\nsku,price\nP1,5\nP2,7", "--header", "3: P1=5 / 4: P2=7"},
		{"x,y\nid;name\n1;a", "--header-line 2", "3: 1=a"},
		{"7,\"\nkey,value\nb\"", "", "1: 7=\nkey,value\nb"},
		{"key,value", "--header=false", "1: key=value"},
	})
}

func TestRowsThatFormATableAreNoTitles(t *testing.T) {
	t.Parallel()
	var cases []doubtCase
	for _, above := range []string{"#000001,c1\n#000002,c2\n", "a, 1\nb, 2\n", "a;1\nb;2\n"} {
		cases = append(cases, doubtCase{above + "key,value\nc,3", "", "line 1", map[string]string{"--header-line 3": "4: c=3"}})
	}
	cases = append(cases, doubtCase{"1,a\n2,b\n\nid,name\n3,c", "--key-column 'id' --value-column 'name'", "line 1",
		map[string]string{"--header-line 4": "5: 3=c"}})
	cases = append(cases, doubtCase{"user,name,town\n1,a,x\n2,b,y\n\nid,name\n3,c", "--key-template '{id}' --value-column 2", "line 1",
		map[string]string{"--header-line 5": "6: 3=c"}})
	checkDoubts(t, cases)
	checkTables(t, []tableCase{
		{"# Prices, in euros\n# Net, by item\nkey,value\nc,3", "", "4: c=3"},
		{"Source,Census\nUpdated,2026\n\nid,a,b\n1,x,y", "--key-template '{id}' --value-column 2", "5: 1=x"},
		{"#TYPE System.Object\r\nFruit,Color\r\napple,red", "--header", "3: apple=red"},
	})
}

func TestFirstRecordIsNotTakenForTheHeader(t *testing.T) {
	t.Parallel()
	var cases []tableCase
	for _, header := range []string{",price", "#sku,price", "sku,price\n", "sku,Gr\xf6\xdfe"} {
		cases = append(cases, tableCase{header + "\nP1,5\nP2,7", "--header", "...: P1=5 / ...: P2=7"})
	}
	checkTables(t, cases)
	checkDoubts(t, []doubtCase{
		{"sku,\nP1,5\nP2,7", "--header", "may be a title", map[string]string{"--header-line 1": "2: P1=5 / 3: P2=7"}},
		{"price\nP1,5\nP2,7", "--header", `line 2 ("P1", "5") may be a header or data`, nil},
		{"# note\nFruit\napple,red\npear,green", "--header", `line 3 ("apple", "red") may be a header or data`, nil},
		{"Fruit\napple,red\npear,green", "--header", `line 2 ("apple", "red") may be a header or data`, map[string]string{"--header-line 2": "3: pear=green"}},
		{"a,1\nkey,value\nb,2", "", `line 1 ("a", "1") may be a title`, map[string]string{
			"--header-line 2": "3: b=2", "--header=false": "1: a=1 / 2: key=value / 3: b=2",
		}},
		{"id,type\nkey,value", "--header", "line 2", map[string]string{"--header-line 1": "2: key=value"}},
		{"1,a\nid,name\nx,b", "--key-column 'id' --value-column 'name'", `no column "id"`, nil},
		{"1,a\n2,1", "--key-template '{1}'", "select columns by number", map[string]string{"--header": `2: 2={"1":"2","a":"1"}`}},
	})
}

func TestOneNamedColumnLeavesTheOtherRole(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"key,price\na,1", "--header", "2: a=1"},
		{"price,key\n1,a", "--header", "2: a=1"},
		{"key,price\n1,a", "--value-column 'key'", "2: a=1"},
		{"key,value\n1,a", "--key-column 'value'", "2: a=1"},
	})
	checkDoubts(t, []doubtCase{{"value,label\nde,German", "--header", "the first column is named value", map[string]string{
		"--key-column 1": "2: de=German", "--key-column 2": "2: German=de",
	}}})
}

func TestHeaderMaySpanLines(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"\"item\nnumber\",price\nP1,5", "--header", "3: P1=5"},
		{"sku,\"price\n(net, EUR)\"\nP1,5", "--header", "3: P1=5"},
		{"sku,stock,\"price\n(net)\",shelf\nP1,5,1,a", "--key-column 'sku' --value-column 'shelf'", "3: P1=a"},
		{"\"a\nb\";key;value\n;P1;5", "", "3: P1=5"},
	})
}

func TestFirstRowIsDataIfItsKeyCannotBeAName(t *testing.T) {
	t.Parallel()
	const id = "6ba7b810-9dad-11d1-80b4-00c04fd430C8"
	checkTables(t, []tableCase{
		{"7,name\n8,b", "", "1: 7=name / 2: 8=b"},
		{"-1.5,a", "", "1: -1.5=a"},
		{"7,\n8,b", "", "1: 7= / 2: 8=b"},
		{id + ",name", "", "1: " + id + "=name"},
		{"user:ada,a\nuser:bob:x,b", "", "1: user:ada=a / 2: user:bob:x=b"},
		{"/old/a,x\n\n/b,y", "", "1: /old/a=x / 3: /b=y"},
		{"Ada,7\nBob,8", "--key-column 2", "1: 7=Ada / 2: 8=Bob"},
	})
}

func TestFirstRowIsAHeaderIfOnlyTheKeysBelowItHaveDigitsOrPaths(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"id,name\n1,a\nA-2,b", "", "2: 1=a / 3: A-2=b"},
		{"from\tto\n/a\tx\nu:b\ty", "", "2: /a=x / 3: u:b=y"},
		{"Prices\n,price\nP1,5\nP2,7\n,price", "", "3: P1=5 / 4: P2=7"},
		{"name,id\na,1\nb,2", "--key-column 2", "2: 1=a / 3: 2=b"},
	})
	var cases []doubtCase
	for _, table := range []string{"id,name\n1,a", "id,2021\n1,a\n2,b", "host,localhost\nport,80\nwait,30", "id,a\n1,a\n2,b\nc,c", "2020,a\nb,c"} {
		cases = append(cases, doubtCase{table, "", "may be a header or data", nil})
	}
	checkDoubts(t, cases)
}

func TestAnswerAboutTheHeaderIsFinal(t *testing.T) {
	t.Parallel()
	checkDoubts(t, []doubtCase{
		{"setting,default\nhost,localhost\nport,80\nwait,30", "", "line 1", map[string]string{"--header": "2: host=localhost / 3: port=80 / 4: wait=30"}},
		{"user,name\nroot,Ada\nu1,b\nu2,c", "", "line 1", map[string]string{"--header": "2: root=Ada / 3: u1=b / 4: u2=c"}},
		{"#fruit,color\n\napple,red", "", "line 1", map[string]string{"--header": "3: apple=red"}},
		{"Fruit\nfruit,color\napple,red", "", "line 2", map[string]string{"--header-line 2": "3: apple=red"}},
	})
}

func TestOneDoubtNamesAllFlagsThatATableNeeds(t *testing.T) {
	t.Parallel()
	checkDoubts(t, []doubtCase{
		{"cy,en\nci, hound\nci, dog", "", "--header if ... --delimiter ', ' ... --last-wins", nil},
		{"n,id,a\nx,1,y", "", "--header if ... --key-column ... --value-column", nil},
		{"a;b,c\nd;e,f", "", "--delimiter ';'... --header if", nil},
	})
	checkTables(t, []tableCase{{"cy,en\nci, hound\nci, dog", "--header --delimiter ', ' --last-wins", "2: ci=hound / 3: ci=dog"}})
}

func TestAnyOtherFirstRowIsADoubt(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"Welsh", "Canada", "key", "P1", "2026-01-01", "NaN", "km/h", "user:ada", "old"} {
		checkDoubts(t, []doubtCase{{first + ",x\nold/a,y", "", fmt.Sprintf(`line 1 (%q, "x") may be a header or data`, first), map[string]string{
			"--header": "2: old/a=y", "--header=false": "1: " + first + "=x / 2: old/a=y",
		}}})
	}
	checkDoubts(t, []doubtCase{
		{"user:ada,a", "", "line 1", nil},
		{",price\nP1,5", "", "line 1", map[string]string{"--header": "2: P1=5"}},
		{"7,Ada\n8,Bob", "--key-column 2", "line 1", nil},
		{"2026,\nsku,price\nP1,5", "", `line 2 ("sku", "price")`, nil},
		{"Prices,\nsku,price\nP1,5", "", "--header-line", nil},
		{"id,n,a\n1,x,y", "--key-column 1 --value-column 3", "line 1", map[string]string{"--header": "2: 1=y"}},
	})
}

func TestTitleIsNotTakenForTheHeader(t *testing.T) {
	t.Parallel()
	const table = "sku,price\nP1,5\nP2,7"
	checkDoubts(t, []doubtCase{
		{"Price list,March\n\n" + table, "--header", "line 3", map[string]string{"--header-line 3": "4: P1=5 / 5: P2=7"}},
		{"Prices,\n,\n" + table, "--header", "line 3", map[string]string{"--header-line 3": "4: P1=5 / 5: P2=7"}},
		{",Shares,\ntown,x,y 2016\na,1,2", "--header --key-column 1 --value-column 2", "line 2", map[string]string{"--header-line 2": "3: a=1"}},
	})
}

func TestRepeatedHeaderIsSkipped(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"key,value\na,1\nKey,Value\nb,2\n\"key\",\"value\",", "", "2: a=1 / 4: b=2"},
		{"id,n\n1,a\nid,n\n2,b", "--header", "2: 1=a / 4: 2=b"},
		{"id,n,\n1,a,\nid ,n\n2,n,", "--key-template '{id}'", `2: 1={"id":"1","n":"a"} / 4: 2={"id":"2","n":"n"}`},
		{"id\n1\nid", "--key-template '{id}'", `2: 1={"id":"1"}`},
		{"id,n\n1,a\n\ufeffn,id\nb,2\nn,id", "--key-template '{id}'", `2: 1={"id":"1","n":"a"} / 4: 2={"n":"b","id":"2"}`},
		{"key,value\nkey,value", "--header=false", "1: key=value / 2: key=value"},
	})
}

func TestLaterRowWithTheSelectedNamesIsADoubt(t *testing.T) {
	t.Parallel()
	checkDoubts(t, []doubtCase{
		{"Date,May,\n,,\nDate,Sales,Staff\n1,2,3", "--key-template '{date}'", "line 3", map[string]string{
			"--header-line 3": `4: 1={"Date":"1","Sales":"2","Staff":"3"}`,
		}},
		{"id,name\n1,a\nID,name2\n2,b", "--key-template '{id}'", "line 3", nil},
		{"id,state\nID,Idaho", "--key-column 'id'", "line 2", map[string]string{"--header-line 1": "2: ID=Idaho"}},
		{"0,1\n5,6\n0,1", "--header", "line 3", map[string]string{"--header-line 1": "2: 5=6 / 3: 0=1"}},
		{"sku,price\nP1,5\n\ufeffcode,cost\nP2,7", "--header", "line 3", nil},
		{"key,value\na,1\nValue,Key\n2,b", "", "split the file", nil},
		{"key,value\na,1\nValue,Key\n2,b", "--header-line 1", "split the file", nil},
	})
}

func TestRuleUnderTheHeaderIsSkipped(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"| id | town |\n|----|:--:|\n| 1 | Ashby |", "--key-column 'id' --value-column 'town'", "3: 1=Ashby"},
		{" key | value \n-----+-------\n a   | 1", "", "3: a=1"},
		{"key,value\n---,-----\na,1\n--,--", "", "3: a=1 / 4: --=--"},
	})
}

func TestRowsWithNumbersAreNoHeaders(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"id,name,people\nID,Idaho,2", "--key-template '{id}' --value-column 2", "2: ID=Idaho"},
		{"id,state,town\n2,ID,Boise", "--key-template '{id}' --value-column 3", "2: 2=Boise"},
		{"word,x,y\nword,1.5,-2", "--key-template '{word}' --value-column 2", "2: word=1.5"},
	})
}

func TestLateDoubtStopsAfterTheEarlierRecords(t *testing.T) {
	t.Parallel()
	const rows = ingest.SampleBytes
	got, err := ingesttest.Read(selectRows(t, strings.NewReader(strings.Repeat("7,1\n", rows)+"key,value\nb,2\n"), ""))
	if strings.Count(got, "=") != rows || !ingest.IsDoubt(err) || strings.Contains(err.Error(), "--header-line") {
		t.Errorf("got %d records and %v, want %d and a doubt whose advice does not drop them", strings.Count(got, "="), err, rows)
	}
}

func TestColumnsOfOneNameAreNumbered(t *testing.T) {
	t.Parallel()
	checkTables(t, []tableCase{
		{"id,a,a,a\n1,x,y,z", "--key-template '{id}'", `2: 1={"id":"1","a":"x","a_2":"y","a_3":"z"}`},
		{"id,a,a,A_2,a_3,a_3\n1,2,3,4,5,6", "--key-template '{a_2}'",
			`2: 4={"id":"1","a":"2","a_4":"3","A_2":"4","a_3":"5","a_3_2":"6"}`},
		{"id,a,a,A,A\n1,2,3,4,5", "--key-template '{id}' --value-column 'a_2'", "2: 1=3"},
		{"id,id\n1,2", "--key-template '{id_1}/{id_2}'", `2: 1/2={"id":"1","id_2":"2"}`},
		{"id,a,a\n1,x,y", "--key-template '{id}' --value-column 'a_1'", "2: 1=x"},
		{"id,a,a\n1,x,y", "--key-template '{id}' --value-column 'a'", `error: ...several columns are named "a"; select one as "a_1" or "a_2"`},
		{"id,id\n1,2", "--key-template '{ID}'", `error: ...several columns are named "id"...`},
		{"id,a,a,b\n1,x,y,z", "--key-template '{id}' --value-column 'b'", "2: 1=z"},
	})
}

func TestUnusableHeaderIsExplained(t *testing.T) {
	t.Parallel()
	checkDoubts(t, []doubtCase{
		{"id;Gr\xf6\xdfe\r\n1;40\r\n", "--key-column 'id' --value-column 'Größe'", "save the file as UTF-8", nil},
		{"Report\nid,a\n1,2\n3,4", "--key-template '{id}' --header-line 1", `no column "id"`, nil},
		{"Report\n\nid,a\n1,2", "--key-template '{id}' --header-line 2", "is empty", nil},
		{"a,1", "--header-line 5", "header line 5 is empty or past the end of the input", nil},
		{"\"size\" (cm)\tn\n1\t2", "--header", "after a closing quote", map[string]string{"--literal-quotes": "2: 1=2"}},
		{"1,a", "--key-column 3", `no column "3" among the 2 columns`, nil},
		{"a,a\n1,2", "--key-column 'a'", `several columns are named "a"; select one by number`, nil},
		{"7,a\n8,b\n1,c", "--key-template '{1}'", "select columns by number", nil},
	})
	late := "code,name\n" + strings.Repeat("AL,Alabama\n", ingest.SampleRows) + "ID,Idaho\n"
	checkTables(t, []tableCase{{late, "--key-template '{id}'", `error: header on line 1 ("code", "name"): no column "id"; use a name in the header...`}})
}

func TestKeyColumnAloneStoresWholeRowsOfAWideTable(t *testing.T) {
	t.Parallel()
	const table = "id,a,a\n1,x,y\n2,z,"
	const rows = `2: 1={"id":"1","a":"x","a_2":"y"} / 3: 2={"id":"2","a":"z","a_2":""}`
	checkTables(t, []tableCase{{table, "--key-column 'ID'", rows}, {table, "--key-column 1", rows}})
	checkDoubts(t, []doubtCase{{"1,x,y\n2,z,z", "--key-column 1", "--value-column", nil}})
}
