package script

import (
	"reflect"
	"testing"
	"time"

	lua "github.com/yuin/gopher-lua"
)

func TestTablePartsHasTheLayoutOfATable(t *testing.T) {
	t.Parallel()
	ours, theirs := reflect.TypeFor[tableParts](), reflect.TypeFor[lua.LTable]()
	if ours.Size() != theirs.Size() || ours.NumField() != theirs.NumField() {
		t.Fatal("the sizes differ")
	}
	for i := range ours.NumField() {
		if a, b := ours.Field(i), theirs.Field(i); a.Name != b.Name || a.Type != b.Type || a.Offset != b.Offset {
			t.Errorf("field %d is %v, want %v", i, a, b)
		}
	}
}

func TestDeletedKeysAreFreed(t *testing.T) {
	t.Parallel()
	for _, source := range []string{
		`for i = 1, 300 do t[s .. i] = 1 t[s .. i] = nil end`,
		`for i = 1, 1000 do t[-i] = 1 end for i = 1, 300 do t[s .. i] = 1 t[s .. (i - 5)] = nil end`,
		`for i = 1, 300 do local key = {s .. i} t[key] = 1 t[key] = nil end`,
		`for i = 1, 15 do local u = {} t[i] = u for j = 1, 20 do u[s .. j] = 1 end for k in pairs(u) do u[k] = nil end end`,
		`t.x = 1 for i = 2, 2e5 do t[i] = 1 t[i] = nil end`,
	} {
		if reply, err := run(t, `local s, t = string.rep('x', 1e5), {} `+source, Budget{Meter: refusingMeter(12 << 20)}); err != nil || reply[0] == '-' {
			t.Errorf("%s: %q, %v", source, reply, err)
		}
	}
}

func TestEmptyingATableWithNextIsLinear(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"'k' .. i", "i", "2 * i", "-i"} {
		p, err := Compile([]byte(`local t, n = {}, 0 for i = 1, 1e4 do t[` + key + `] = 1 end
			while next(t) do t[next(t)] = nil n = n + 1 if n % 2 == 0 then t[n + 0.5] = 1 end end return n`))
		if err != nil {
			t.Fatal(err)
		}
		budget := Budget{Deadline: time.Now().Add(time.Hour)}
		if reply, err := p.Run(Input{}, &budget); string(reply) != ":19999\r\n" || budget.steps > 2e6 {
			t.Errorf("%s: %q, %v after %d steps", key, reply, err, budget.steps)
		}
	}
}

// The script keeps a model of the table in a list that only grows.
func TestTraversalsVisitEachKeyOnce(t *testing.T) {
	t.Parallel()
	const source = `
		local keys, model, index, t = {}, {}, {}, {}
		for i = 1, 60 do keys[i] = i <= 30 and i or i <= 50 and 'k' .. i or i + 0.5 model[i], index[keys[i]] = false, i end
		local function set(i, v) t[keys[i]], model[i] = v or nil, v end
		for round = 1, 600 do
			local low = math.random(60)
			for _ = 1, math.random(60) do set(math.random(low, 60) - math.random(0, low - 1), math.random(3) > 1 and round) end
			if round % 7 == 0 and #t > 1 then
				local n = #t
				table.remove(t, 1)
				for i = 1, n do model[i] = i < n and model[i + 1] end
			end
			local seen, deleting = {}, math.random(0, 4)
			for k, v in pairs(t) do
				local i = index[k]
				assert(not seen[i] and model[i] == v, 'visited twice, or stale')
				seen[i] = true
				if i > 30 then t[k] = nil t[k] = v end
				if math.random(3) <= deleting then set(i, false) set(math.random(60), false) end
				local first = next(t)
				assert(first == nil or t[first])
			end
			for i = 1, 60 do assert((t[keys[i]] or false) == model[i] and (seen[i] or not model[i]), 'skipped') end
		end
		local renamed, visits = {}, 0
		for i = 1, 200 do renamed['k' .. i] = i end
		for k, v in pairs(renamed) do
			if k:sub(1, 1) == 'k' then visits = visits + 1 end
			if k:sub(1, 1) == 'k' and v > 1 then renamed[k] = nil renamed[k:upper()] = v end
		end
		return visits`
	if reply, err := run(t, source, Budget{}); reply != ":200\r\n" {
		t.Errorf("got %q, %v", reply, err)
	}
}
