package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// screenHeight is the height of a terminal that does not report its size.
const screenHeight = 30

// Draw replaces the terminal's content with text, shortened so that nothing scrolls. Empty lines divide text into blocks, each with
// its most important lines first. The first block is the heading; the brokers that did not respond are added below it.
func (w *Watcher) Draw(text string) error { return w.draw(text, w.missing) }

func (w *Watcher) draw(text string, absent map[int32]string) error {
	width, height := textfmt.TableWidth, screenHeight
	if f, ok := w.Env.Stdout.(*os.File); ok {
		if x, y, err := term.GetSize(int(f.Fd())); err == nil && x > 0 && y > 0 {
			width, height = x, y
		}
	}
	var blocks [][]string
	for block := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		blocks = append(blocks, strings.Split(block, "\n"))
	}
	if len(absent) > 0 {
		missing := []string{"NOT COUNTED: " + textfmt.Plural(len(absent), "broker") + " did not respond"}
		for _, node := range slices.Sorted(maps.Keys(absent)) {
			missing = append(missing, textfmt.Printable(absent[node]))
		}
		blocks = slices.Insert(blocks, 1, missing)
	}
	footer := "Ctrl-C quits"
	if w.quitKey {
		footer = "q quits"
	}
	const reserved = 2 // the footer and the cursor's line
	lines, cut := fitBlocks(blocks, max(height-reserved, 1))
	if cut {
		footer += "; use a taller terminal, --node or --listener to see more"
	}
	var screen strings.Builder
	screen.WriteString(Refresh)
	for _, line := range append(lines, footer) {
		screen.WriteString(textfmt.Truncate(line, width) + "\n")
	}
	_, err := io.WriteString(w.Env.Stdout, screen.String())
	return err
}

// fitBlocks joins blocks into at most height lines. It shortens the blocks from the last to the first, and then drops the end.
func fitBlocks(blocks [][]string, height int) (lines []string, cut bool) {
	const least = 3 // a header, one row and the note
	over := len(blocks) - 1 - height
	for _, block := range blocks {
		over += len(block)
	}
	cut = over > 0
	keep := make([]int, len(blocks))
	for i, block := range slices.Backward(blocks) {
		keep[i] = len(block) - max(min(over, len(block)-least), 0)
		over -= len(block) - keep[i]
	}
	if over > 0 && len(blocks) > 2 { // whole first blocks say more than a row of each
		lines, _ = fitBlocks(blocks[:len(blocks)-1], height)
		return lines, true
	}
	for i, block := range blocks {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, block[:keep[i]]...)
		if hidden := len(block) - keep[i]; hidden > 0 {
			lines[len(lines)-1] = fmt.Sprintf("… %d more lines", hidden+1)
		}
	}
	return lines[:min(len(lines), height)], cut
}
