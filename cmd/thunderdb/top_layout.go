package main

import (
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/fatih/color"
	"github.com/rivo/uniseg"
	"golang.org/x/term"
)

// window is the space for output, in terminal cells.
type window struct{ columns, rows int }

const unlimited = math.MaxInt32

// windowOf returns the size of a terminal. Pipes and files have no limits.
func windowOf(w io.Writer) window {
	if !isTerminal(w) {
		return window{unlimited, unlimited}
	}
	columns, rows, err := term.GetSize(int(unescaped(w).(*os.File).Fd()))
	if err != nil || columns < 1 || rows < 1 {
		return window{80, 24}
	}
	return window{columns, rows}
}

// oneLine escapes all control characters, including tabs and line ends.
func oneLine(text string) string {
	return strings.NewReplacer("\n", `\n`, "\r", `\r`, "\t", `\t`).Replace(escapeControls(text))
}

// cutAt splits text after the characters that fit into a display width.
func cutAt(text string, columns int) (head, rest string) {
	for rest = text; rest != ""; {
		_, next, width, _ := uniseg.FirstGraphemeClusterInString(rest, -1)
		columns -= width
		if columns < 0 {
			break
		}
		rest = next
	}
	return text[:len(text)-len(rest)], rest
}

// truncate limits text to a display width, and marks the cut.
func truncate(text string, columns int) string {
	if _, rest := cutAt(text, columns); rest == "" {
		return text
	}
	head, _ := cutAt(text, columns-1)
	return head + "…"
}

// paragraph escapes text and wraps it to a display width, at spaces if possible.
func paragraph(text string, columns int) (lines []string) {
	for text = oneLine(text); ; {
		head, rest := cutAt(text, columns)
		if head == "" || rest == "" {
			return append(lines, truncate(text, columns))
		}
		if space := strings.LastIndexByte(head, ' '); space > 0 && rest[0] != ' ' {
			head = head[:space]
		}
		lines = append(lines, head)
		text = strings.TrimPrefix(text[len(head):], " ")
	}
}

// topTable is a list that can shrink to fit a window.
type topTable struct {
	header []string
	empty  string // shown instead if there are no rows
	rows   [][]string
	hidden int // how many of the last rows are left out
}

func (t *topTable) add(cells ...string) { t.rows = append(t.rows, cells) }

func (t *topTable) height() int { return 1 + len(t.rows) - t.hidden }

// lines returns the escaped table. If it is too wide, its widest columns are truncated.
func (t *topTable) lines(columns int) []string {
	if len(t.rows) == 0 {
		return []string{truncate(t.empty, columns)}
	}
	const gap = 2
	rows := append([][]string{slices.Clone(t.header)}, t.rows[:t.height()-1]...)
	if t.hidden > 0 {
		rows[0][0] += fmt.Sprintf(" (%d of %d)", len(rows)-1, len(t.rows))
	}
	widths := make([]int, len(t.header))
	total := gap * (len(t.header) - 1)
	for i := range widths {
		for _, row := range rows {
			widths[i] = max(widths[i], min(columns, uniseg.StringWidth(oneLine(row[i]))))
		}
		total += widths[i]
	}
	for ; total > columns && slices.Max(widths) > 1; total-- {
		widths[slices.Index(widths, slices.Max(widths))]--
	}
	lines := make([]string, len(rows))
	for r, row := range rows {
		for i, width := range widths {
			cell := truncate(oneLine(row[i]), width)
			lines[r] += cell + strings.Repeat(" ", width+gap-uniseg.StringWidth(cell))
		}
		lines[r] = truncate(strings.TrimRight(lines[r], " "), columns)
	}
	lines[0] = paint(lines[0], color.Bold)
	return lines
}

// stack puts tables below some lines. To fit the window it omits the blank lines between them, then the
// last rows of the longest tables, and at last whatever is below the window.
func stack(lines []string, tables []*topTable, w window) []string {
	spare := w.rows - len(lines)
	for _, t := range tables {
		spare -= t.height()
	}
	roomy := spare >= len(tables)
	for ; spare < 0; spare++ {
		longest := tables[0]
		for _, t := range tables {
			if t.height() >= longest.height() {
				longest = t
			}
		}
		if longest.height() > 2 {
			longest.hidden++
		}
	}
	for _, t := range tables {
		if roomy {
			lines = append(lines, "")
		}
		lines = append(lines, t.lines(w.columns)...)
	}
	return lines[:min(len(lines), w.rows)]
}
