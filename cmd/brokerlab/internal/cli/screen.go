package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// screenHeight is the height of a terminal that does not report its size.
const screenHeight = 30

// Draw replaces the terminal's content with text and a footer, shortened so that nothing scrolls. Empty lines divide
// text into blocks. Blocks are shortened from their end, so each should have its most important lines first. The first
// block is the heading, below which Draw lists the brokers that did not respond.
func (w *Watcher) Draw(text string) error { return w.draw(text, w.failedBrokers) }

// draw implements [Watcher.Draw]. failedBrokers maps node IDs to the errors to list below the heading.
func (w *Watcher) draw(text string, failedBrokers map[int32]string) error {
	width, height := textfmt.TableWidth, screenHeight
	if f, ok := w.Env.Stdout.(*os.File); ok {
		if columns, rows, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 && rows > 0 {
			width, height = columns, rows
		}
	}
	var blocks [][]string
	for block := range strings.SplitSeq(strings.Trim(text, "\n"), "\n\n") {
		blocks = append(blocks, strings.Split(block, "\n"))
	}
	if len(failedBrokers) > 0 {
		failureLines := []string{"NOT COUNTED: " + textfmt.Plural(len(failedBrokers), "broker") + " did not respond"}
		for _, node := range slices.Sorted(maps.Keys(failedBrokers)) {
			failureLines = append(failureLines, textfmt.Printable(failedBrokers[node]))
		}
		blocks = slices.Insert(blocks, 1, failureLines)
	}
	footer := "Ctrl-C quits"
	if w.quitKey {
		footer = "q quits"
	}
	const reserved = 2 // lines reserved for the footer and for the cursor below it
	lines, shortened := fitBlocks(blocks, max(height-reserved, 1))
	if shortened {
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

// fitBlocks joins blocks, with an empty line between them, into at most height lines, and reports whether it had to
// shorten the text. It shortens the blocks from the last to the first, and ends each shortened block with a note such
// as "… 5 more lines". If that is not enough, it drops whole blocks from the end, except for the first two, and finally
// cuts off the lines that still do not fit.
func fitBlocks(blocks [][]string, height int) (lines []string, shortened bool) {
	const minBlockLines = 3 // a header, one row and the note about the omitted lines
	separators := len(blocks) - 1
	excessLines := separators - height
	for _, block := range blocks {
		excessLines += len(block)
	}
	shortened = excessLines > 0
	keptLines := make([]int, len(blocks))
	for i, block := range slices.Backward(blocks) {
		removable := len(block) - minBlockLines
		removed := max(min(excessLines, removable), 0)
		keptLines[i] = len(block) - removed
		excessLines -= removed
	}
	if excessLines > 0 && len(blocks) > 2 { // still too long: drop the last block and try again
		lines, _ = fitBlocks(blocks[:len(blocks)-1], height)
		return lines, true
	}
	for i, block := range blocks {
		if i > 0 {
			lines = append(lines, "")
		}
		lines = append(lines, block[:keptLines[i]]...)
		if hidden := len(block) - keptLines[i]; hidden > 0 {
			// The note replaces the last kept line, which hides one more.
			lines[len(lines)-1] = fmt.Sprintf("… %d more lines", hidden+1)
		}
	}
	return lines[:min(len(lines), height)], shortened
}
