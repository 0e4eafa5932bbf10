// Command jargen compiles the Java files of the current directory into the jar that its first argument names. A second
// argument is a directory of jars to compile against. With the javac of JDK 25, the bytes depend only on these inputs.
package main

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "jargen:", err)
		os.Exit(1) //nolint:forbidigo // main may exit the process
	}
}

// run compiles the Java files of the current directory, and writes the jar to the path args[0]. The optional args[1] is
// a directory of jars to compile against.
func run(ctx context.Context, args []string) error {
	javacArgs, _ := filepath.Glob("*.java") // Glob fails only for an invalid pattern
	if len(args) < 1 || len(args) > 2 {
		return errors.New("usage: jargen FILE [LIBS]")
	}
	if len(args) == 2 {
		libs, _ := filepath.Glob(filepath.Join(args[1], "*.jar"))
		if len(libs) == 0 {
			return fmt.Errorf("no jars in %s: run make kafka, then make generate", args[1])
		}
		javacArgs = append(javacArgs, "-cp", strings.Join(libs, ":"))
	}
	version, err := exec.CommandContext(ctx, "javac", "-version").Output()
	if err != nil {
		return fmt.Errorf("the jar needs the javac of JDK 25: %w", err)
	}
	if !bytes.HasPrefix(version, []byte("javac 25")) {
		return fmt.Errorf("the jar needs the javac of JDK 25 first in PATH, but found %s", bytes.TrimSpace(version))
	}
	classes, err := os.MkdirTemp("", "jargen")
	if err != nil {
		return err
	}
	defer os.RemoveAll(classes) //nolint:errcheck // a leftover temporary directory is harmless

	// -XDstringConcat=inline keeps Kafka's JVM from generating classes at run time for the agent's string
	// concatenations.
	javac := exec.CommandContext(ctx, "javac", append([]string{"--release", "11", "-encoding", "UTF-8", "-g:none", "-proc:none", //nolint:gosec // the arguments come from the build
		"-Xlint:all,-path", "-Werror", "-XDstringConcat=inline", "-d", classes}, javacArgs...)...)
	if out, javacErr := javac.CombinedOutput(); javacErr != nil {
		return fmt.Errorf("javac: %w\n%s", javacErr, out)
	}
	jar, err := pack(os.DirFS(classes))
	if err != nil {
		return err
	}
	return os.WriteFile(args[0], jar, 0o644) //nolint:gosec // the jar is checked in, so it is world-readable like any source file
}

// pack stores the classes uncompressed, in the order of their names and with a fixed time.
func pack(classes fs.FS) ([]byte, error) {
	manifest := "Manifest-Version: 1.0\n"
	names, _ := fs.Glob(classes, "brokerlab/*/*.class") // the patterns are valid
	if len(names) > 0 {                                 // the agent, whose package has a version
		manifest += fmt.Sprintf("Premain-Class: brokerlab.%s.Agent\nAgent-Class: brokerlab.%[1]s.Agent\n", strings.Split(names[0], "/")[1])
	} else if names, _ = fs.Glob(classes, "brokerlab/*.class"); len(names) == 0 {
		return nil, errors.New("no classes in or below the package brokerlab")
	}
	var jar bytes.Buffer
	archive := zip.NewWriter(&jar)
	add := func(name string, content []byte) error {
		w, failed := archive.CreateHeader(&zip.FileHeader{Name: name, Modified: time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)})
		if failed == nil {
			_, failed = w.Write(content)
		}
		return failed
	}
	err := add("META-INF/MANIFEST.MF", []byte(manifest))
	for _, name := range names {
		class, failed := fs.ReadFile(classes, name)
		err = errors.Join(err, failed, add(name, class))
	}
	err = errors.Join(err, archive.Close())
	return jar.Bytes(), err
}
