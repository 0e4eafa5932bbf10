package kafkaagent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// diagnoseTimeout bounds a diagnostic command, which may wait for a full garbage collection.
const diagnoseTimeout = 30 * time.Second

// Diagnose runs one of jcmd's commands in a JVM, with jattach or jcmd, and returns its output. It loads no agent. A [*RefusedError]
// means that the process was not touched.
func Diagnose(ctx context.Context, pid int, command string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, diagnoseTimeout, fmt.Errorf("%w within %v", ErrTimeout, diagnoseTimeout))
	defer cancel()
	p, err := openProcess(pid)
	if err != nil {
		return "", err
	}
	defer p.dir.Close() //nolint:errcheck // only read
	lock, err := p.lock(ctx)
	if err != nil {
		return "", err
	}
	defer lock.Close() //nolint:errcheck // only read
	err = p.checkDiagnose()
	if err != nil {
		return "", err
	}
	return p.diagnose(ctx, command)
}

// checkDiagnose refuses a process that the attach handshake could harm, or that does not respond to it.
func (p *process) checkDiagnose() error {
	threads, err := p.threads()
	if err != nil {
		return err
	}
	err = p.checkHandshake(threads)
	if err != nil {
		return err
	}
	refused, ok := errors.AsType[*RefusedError](p.checkFlags(threadWithPrefix(threads, "Signal ")))
	if ok && refused.Reason == AttachDisabled { // the other refusals concern only an agent
		return p.refuse(AttachDisabled, "runs with -XX:+DisableAttachMechanism")
	}
	return nil
}

func (p *process) diagnose(ctx context.Context, command string) (string, error) {
	tmp, err := p.openTmp()
	if err != nil {
		return "", err
	}
	defer tmp.dir.Close() //nolint:errcheck // only read
	err = tmp.checkAttachSocket()
	if err != nil {
		return "", err
	}
	cmd, err := p.toolCommand(ctx, "", []string{"jcmd", command}, []string{command})
	if err != nil {
		return "", err
	}
	defer tmp.removeTrigger()
	var output strings.Builder
	err = p.runTool(ctx, cmd, &output)
	if err != nil {
		return "", fmt.Errorf("%s in process %d: %w", command, p.pid, err)
	}
	if !cmd.ProcessState.Success() {
		return "", fmt.Errorf("%s in process %d: %s ended with %v: %.200q",
			command, p.pid, filepath.Base(cmd.Path), cmd.ProcessState, strings.TrimSpace(output.String()))
	}
	return output.String(), nil
}

// JVMOptions returns the options that a JVM was started with, in the order in which they apply, and then its other arguments. It
// does not attach.
func JVMOptions(pid int) ([]string, error) {
	p, err := openProcess(pid)
	if err != nil {
		return nil, err
	}
	defer p.dir.Close() //nolint:errcheck // only read
	threads, err := p.threads()
	if err != nil {
		return nil, err
	}
	sources, err := p.optionSources(cmp.Or(threads["VM Thread"], pid))
	if err != nil {
		return nil, err
	}
	return jvmOptions(sources.args, sources.environ, sources.read)
}
