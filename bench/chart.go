package main

import (
	"fmt"
	"html"
	"math"
	"slices"
	"strings"
)

const blue, orange, gray = "#2563eb", "#ea580c", "#afafaf"

// chart is an SVG image. Coordinates are in points from the top left corner.
type chart struct{ strings.Builder }

func (c *chart) svg(width, height int) string {
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%dpt" height="%dpt" viewBox="0 0 %[1]d %[2]d" `+
		`font-family="Liberation Sans,Arial,sans-serif"><rect width="100%%" height="100%%" fill="white"/>`+"\n%s</svg>\n", width, height, c)
}

func (c *chart) text(x, y float64, size int, anchor, text string) {
	fmt.Fprintf(c, `<text x="%.1f" y="%.1f" font-size="%d" text-anchor="%s">%s</text>`+"\n", x, y, size, anchor, html.EscapeString(text))
}

func (c *chart) line(x1, y1, x2, y2, width float64, color string) {
	fmt.Fprintf(c, `<path d="M%.1f,%.1fL%.1f,%.1f" stroke-width="%g" stroke="%s"/>`+"\n", x1, y1, x2, y2, width, color)
}

// axis returns a round number at or above all values, and calls tick for at most six positions from 0 to 1.
func axis(values []float64, tick func(at float64, label string)) (top float64) {
	top = max(slices.Max(values), 0.01)
	step := math.Pow(10, math.Floor(math.Log10(top/5)))
	for _, factor := range []float64{2, 2.5, 2} {
		if 5*step < top {
			step *= factor
		}
	}
	steps := math.Ceil(top / step)
	for i := 0.0; i <= steps; i++ {
		tick(i/steps, fmt.Sprint(float32(i*step)))
	}
	return steps * step
}

// series is one line of a chart.
type series struct {
	color string
	ys    []float64
}

// curve draws one line chart of 240 by 190 points, in a cell of a grid.
func (c *chart) curve(column, row int, title, xUnit string, xs []float64, lines ...series) {
	const width, height = 180, 120
	const maxDots = 20 // More would hide the line.
	left := float64(240*column + 40)
	bottom := float64(190*row + 150)
	c.text(left+width/2, bottom-height-12, 11, "middle", title)
	c.text(left+width/2, bottom+27, 10, "middle", xUnit)
	right := axis(xs, func(at float64, label string) { c.text(left+at*width, bottom+13, 9, "middle", label) })
	top := axis(slices.Concat(each(lines, func(s series) []float64 { return s.ys })...), func(at float64, label string) {
		c.line(left, bottom-at*height, left+width, bottom-at*height, 0.5, gray)
		c.text(left-5, bottom-at*height+3, 9, "end", label)
	})
	for _, s := range lines {
		for i := range xs {
			x := left + xs[i]/right*width
			y := bottom - s.ys[i]/top*height
			last := max(0, i-1)
			c.line(left+xs[last]/right*width, bottom-s.ys[last]/top*height, x, y, 1.5, s.color)
			if len(xs) <= maxDots {
				fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"/>`+"\n", x, y, s.color)
			}
		}
	}
}

// legend names the color of a line.
func (c *chart) legend(x, y float64, color, name string) {
	c.line(x, y-3, x+14, y-3, 2, color)
	c.text(x+18, y, 10, "start", name)
}
