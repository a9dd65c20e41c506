//go:build linux

package main

import (
	"bytes"
	"fmt"
	"image/color"
	"math"
	"os"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// drawCurves draws all figures into an SVG file.
func drawCurves(path string, results []result) error {
	svg := vgsvg.New(720, 570)
	page := draw.New(svg)
	page.SetColor(color.White) // for dark pages
	page.Fill(page.Path())
	rows := figures()
	for y, row := range rows {
		tiles := draw.Tiles{Rows: len(rows), Cols: len(row), PadX: 22, PadY: 18, PadLeft: 10, PadRight: 14, PadTop: 10, PadBottom: 10}
		for x, f := range row {
			p, err := curve(f, results)
			if err != nil {
				return fmt.Errorf("draw %q: %w", f.title, err)
			}
			p.Draw(tiles.At(page, x, y))
		}
	}
	var out bytes.Buffer
	if _, err := svg.WriteTo(&out); err != nil {
		return err
	}
	// Not every reader has the font that the library names.
	drawn := bytes.ReplaceAll(out.Bytes(), []byte("Liberation Sans"), []byte("Liberation Sans,Arial,sans-serif"))
	return os.WriteFile(path, drawn, 0o644)
}

// curve returns a figure over the number of nodes. Both axes begin at zero.
func curve(f figure, results []result) (*plot.Plot, error) {
	var points plotter.XYs
	for _, r := range results {
		points = append(points, plotter.XY{X: float64(r.nodes), Y: f.of(r)})
	}
	line, dots, err := plotter.NewLinePoints(points)
	if err != nil {
		return nil, err
	}
	blue := color.RGBA{R: 0x1f, G: 0x63, B: 0xb5, A: 0xff}
	line.Color, line.Width = blue, 1.5
	dots.Color, dots.Shape = blue, draw.CircleGlyph{}
	grid := plotter.NewGrid()
	grid.Horizontal.Color, grid.Vertical.Color = color.Gray{Y: 0xdd}, nil

	p := plot.New()
	p.Add(grid, line, dots)
	p.Title.Text, p.Title.TextStyle.Font, p.Title.Padding = f.title, sans(12), 8
	setAxis(&p.X, "nodes")
	setAxis(&p.Y, f.unit)
	return p, nil
}

// setAxis has an axis go from zero to a round number, in five steps at most.
func setAxis(a *plot.Axis, label string) {
	step := math.Pow(10, math.Floor(math.Log10(a.Max/5)))
	for _, by := range []float64{2, 2.5, 2} {
		if 5*step < a.Max {
			step *= by
		}
	}
	var ticks plot.ConstantTicks
	for i := range int(math.Ceil(a.Max/step)) + 1 {
		a.Max = float64(i) * step
		ticks = append(ticks, plot.Tick{Value: a.Max, Label: strconv.FormatFloat(a.Max, 'f', -1, 32)})
	}
	a.Min, a.Padding = 0, 0
	a.Tick.Marker, a.Tick.Label.Font, a.Tick.Length = ticks, sans(9), 3
	a.Label.Text, a.Label.TextStyle.Font, a.Label.Padding = label, sans(10), 3
}

func sans(size vg.Length) font.Font {
	return font.Font{Typeface: "Liberation", Variant: "Sans", Size: size}
}
