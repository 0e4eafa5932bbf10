//go:build linux

package run

import (
	"context"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/internal/webui/labrun"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// serveFlag makes brokerlab run the process that serves the page of another run.
const serveFlag = "ui-server"

// uiOptions are the flags of run --ui, and its page.
type uiOptions struct {
	on, serve bool
	listen    string
	page      *labrun.Page // nil unless it has been started
}

func (u *uiOptions) addFlags(f *pflag.FlagSet) {
	f.BoolVar(&u.on, "ui", false, "serve a web page that follows the run, and print its URL")
	f.StringVar(&u.listen, "listen", webui.DefaultAddress, "the loopback `HOST:PORT` of --ui; port 0 is any free port")
	f.BoolVar(&u.serve, serveFlag, false, "serve the page of the run that writes to standard input")
	f.Lookup(serveFlag).Hidden = true
}

func (u *uiOptions) check(f *pflag.FlagSet) error {
	switch {
	case f.Changed("listen") && !u.on:
		return cli.Usage("--listen needs --ui")
	case f.Changed("list") && u.on:
		return cli.Usage("--list runs nothing, and cannot be used with --ui")
	}
	return nil
}

// start starts the page, if --ui asks for it.
func (u *uiOptions) start(ctx context.Context, env cli.Env) error {
	if !u.on {
		return nil
	}
	binary, err := stage.Binary(ctx)
	if err == nil {
		u.page, err = labrun.Start(binary, "run", "--"+serveFlag, "--listen", u.listen)
	}
	if err != nil {
		return fmt.Errorf("--ui: %w", err)
	}
	fmt.Fprintf(env.Stderr, "Watch the run at %s\n", u.page.URL())
	return nil
}

// servePage is the life of the process that start starts.
func (u *uiOptions) servePage(ctx context.Context, env cli.Env) error {
	return labrun.Serve(ctx, u.listen, env.Stdin, env.Stdout)
}

// end shows how the run has ended, and stops the page. r is nil if the run did not start. A page that has failed does not
// change the exit status.
func (u *uiOptions) end(env cli.Env, v outcome.Verdict, r *report.Report) {
	if u.page == nil {
		return
	}
	if err := u.page.Close(v, r); err != nil {
		fmt.Fprintf(env.Stderr, "brokerlab: warning: --ui: %v\n", err)
	}
}
