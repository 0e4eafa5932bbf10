//go:build linux

package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// followInterval is how often lab logs --follow polls the log.
const followInterval = 100 * time.Millisecond

type labLogsOptions struct {
	follow bool
	tail   int
}

func newLabLogs(env cli.Env) *cobra.Command {
	var o labLogsOptions
	c := &cobra.Command{
		Use:   "logs [FILE|NAME] NODE",
		Short: "Print a node's log",
		Long: `Print the standard output and error of a node's program, across restarts. The lab can be omitted if only one is up.
--follow continues until it is interrupted or the lab is removed.

With "logs: [authorizer, request]" in the lab file, the node's log includes these logs of Kafka, for
the commands that take --log. It is removed with the lab.

` + kafkalog.CredentialsWarning + ` To restore its level on a running node:

  ` + restoreRequestLog("LAB", "NODE", "NODE_ID") + `

For the authorizer log of Apache Kafka, the setting is kafka.authorizer.logger=INFO.`,
		Example: runningLab + "  sudo brokerlab lab logs one-broker broker1 --tail 20",
		Args:    cobra.RangeArgs(1, 2),
		RunE:    func(c *cobra.Command, args []string) error { return labLogs(c.Context(), env, args, o) },
	}
	c.Flags().BoolVarP(&o.follow, "follow", "f", false, "keep printing new lines")
	c.Flags().IntVar(&o.tail, "tail", -1, "print only the last `N` lines")
	c.Flags().Lookup("tail").DefValue = "all"
	return c
}

// restoreRequestLog is the command that sets a node's request log to the level with which Kafka ships.
func restoreRequestLog(lab, node, nodeID string) string {
	return fmt.Sprintf("sudo brokerlab configs --lab %s --node %s --alter --broker-logger %s \\\n      --add-config %s=WARN",
		textfmt.ShellQuote(lab), textfmt.ShellQuote(node), textfmt.ShellQuote(nodeID), kafkalog.RequestLogger)
}

// logsAdvice says how to keep the logs that a lab file adds to a node, and warns of the request log. It is "" without such logs.
func logsAdvice(lab string, n *topology.Node) string {
	if len(n.Logs) == 0 {
		return ""
	}
	text := fmt.Sprintf("  logs (%s) are removed with the lab. To keep them:\n    sudo brokerlab lab logs %s %s > %[3]s.log\n",
		strings.Join(n.Logs, ", "), lab, n.Name)
	if slices.Contains(n.Logs, "request") {
		text += "  " + strings.ReplaceAll(kafkalog.CredentialsWarning, "\n", "\n  ") + " To restore its level:\n"
		text += "    " + restoreRequestLog(lab, n.Name, n.Config["node.id"]) + "\n"
	}
	return text
}

// labLogs prints the log of the node that args select: all of it, or the last lines with --tail. With --follow it keeps
// printing new lines.
func labLogs(ctx context.Context, env cli.Env, args []string, o labLogsOptions) error {
	_, node, err := openNode(args)
	if err != nil {
		return err
	}
	log, err := os.Open(node.LogPath())
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("node %s has not been started yet", node.Name)
	}
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the file is only read
	if o.tail >= 0 {
		if err := seekToLastLines(log, o.tail); err != nil {
			return fmt.Errorf("read the end of %s: %w", log.Name(), err)
		}
	}
	if o.follow {
		interrupt.Catch()
	}
	if _, err := io.Copy(env.Stdout, log); err != nil || !o.follow {
		return err
	}
	return follow(ctx, env.Stdout, log)
}

// follow polls the log file and copies newly appended data to w, until ctx ends or the file is deleted.
func follow(ctx context.Context, w io.Writer, log *os.File) error {
	tick := time.NewTicker(followInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done(): // an interrupt is the normal way to stop following
			return nil
		case <-tick.C:
		}
		deleted := isDeleted(log) // checked before the copy, so that the last lines are not missed
		if _, err := io.Copy(w, log); err != nil || deleted {
			return err
		}
	}
}

// isDeleted reports whether an open file has no links left, or cannot be examined.
func isDeleted(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return true
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Nlink == 0
}

// seekToLastLines seeks to the start of the last n lines of f. The last line need not end with a newline.
func seekToLastLines(f io.ReadSeeker, n int) error {
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil || n == 0 {
		return err
	}
	// Read the file backwards in blocks of 32 KiB, and count down n at the start of each line.
	block := make([]byte, 32<<10)
	for offset := end; offset > 0; {
		part := block[:min(offset, int64(len(block)))]
		offset -= int64(len(part))
		if _, err = f.Seek(offset, io.SeekStart); err != nil {
			return err
		}
		if _, err = io.ReadFull(f, part); err != nil {
			return err
		}
		for i := bytes.LastIndexByte(part, '\n'); i >= 0; i = bytes.LastIndexByte(part[:i], '\n') {
			lineStart := offset + int64(i) + 1
			if lineStart == end { // the final newline does not start another line
				continue
			}
			n--
			if n == 0 {
				_, err = f.Seek(lineStart, io.SeekStart)
				return err
			}
		}
	}
	_, err = f.Seek(0, io.SeekStart)
	return err
}
