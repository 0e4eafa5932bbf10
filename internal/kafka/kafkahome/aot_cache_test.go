package kafkahome

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// cacheOf returns a release's cache for a Java of this version, which only prints that version.
func cacheOf(t *testing.T, h Home, javaVersion string, env map[string]string) (AOTCache, bool) {
	t.Helper()
	java := filepath.Join(h.Folder, "jdk-"+javaVersion, "bin", "java")
	if _, err := os.Stat(java); err != nil {
		script := "#!/bin/sh\necho 'openjdk full version \"" + javaVersion + "\"' >&2\n"
		if err = errors.Join(os.MkdirAll(filepath.Dir(java), 0o700), os.WriteFile(java, []byte(script), 0o700)); err != nil {
			t.Fatal(err)
		}
	}
	return h.AOTCache(t.Context(), func(key string) string {
		if key == "JAVA_HOME" {
			return filepath.Dir(filepath.Dir(java))
		}
		return env[key]
	})
}

func TestOnlyARecentJavaWithKnownOptionsHasACache(t *testing.T) {
	h := Home{Folder: fakeRelease(t, t.TempDir(), "a.jar")}
	for _, c := range []struct {
		java, variable, options string
		want                    bool
	}{
		{"25.0.3+9", "", "", true},
		{"26", "KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseSerialGC -XX:TieredStopAtLevel=1", true},
		{"25.0.3+9", "KAFKA_OPTS", "-Djava.security.auth.login.config=/jaas.conf -Xmx1g", true},
		{"25.0.3+9", "KAFKA_HEAP_OPTS", "-Xms4m -Xmx384m", false},
		{"21.0.5", "", "", false},
		{"25.0.3+9", "KAFKA_OPTS", "-Xshare:auto", false},
		{"25.0.3+9", "KAFKA_JVM_PERFORMANCE_OPTS", "-XX:+UseZGC", false},
		{"25.0.3+9", "JAVA_TOOL_OPTIONS", "-javaagent:other.jar", false},
	} {
		if _, got := cacheOf(t, h, c.java, map[string]string{c.variable: c.options}); got != c.want {
			t.Errorf("Java %s with %s=%s has a cache = %v, want %v", c.java, c.variable, c.options, got, c.want)
		}
	}
}

func TestACacheIsOnlyForItsJarsItsJavaAndTheirOwner(t *testing.T) {
	h := Home{Folder: fakeRelease(t, t.TempDir(), "a.jar")}
	isUsed := func(java string) bool {
		cache, _ := cacheOf(t, h, java, nil)
		return cache.Options() != nil
	}
	cache, _ := cacheOf(t, h, "25", nil)
	path := cache.Stem + ".00000000.aot" // the checksum of an empty file
	for _, content := range []string{"damaged", ""} {
		if isUsed("25") {
			t.Error("a cache is used that is missing or damaged")
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if !isUsed("25") || isUsed("26") {
		t.Errorf("the cache is used by its Java = %v, and by another = %v", isUsed("25"), isUsed("26"))
	}
	if err := os.Chown(path, os.Getuid()+1, -1); err == nil { // only root can
		if isUsed("25") {
			t.Error("another user's cache is used")
		}
		if err = os.Chown(path, os.Getuid(), -1); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chtimes(filepath.Join(h.Folder, "libs", "a.jar"), time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if isUsed("25") {
		t.Error("the cache is used after a jar has changed")
	}
}

func TestOneProcessTrainsAtATimeAndAFailureLeavesNothing(t *testing.T) {
	h := Home{Folder: fakeRelease(t, t.TempDir(), "a.jar")}
	cache, _ := cacheOf(t, h, "25", nil)
	fakeRelease(t, filepath.Join(h.Folder, tempPrefix+"of-a-killed-training"), "recording")
	err := cache.Make(t.Context(), func(ctx context.Context, recording string) error {
		second := cache.Make(ctx, func(context.Context, string) error { return nil })
		return errors.Join(os.WriteFile(recording, []byte("part"), 0o600), second)
	})
	entries, _ := os.ReadDir(h.Folder)
	if !errors.Is(err, ErrAOTCacheBusy) || len(entries) != 2 {
		t.Errorf("Make = %v and leaves %v, want ErrAOTCacheBusy and only Java and libs", err, entries)
	}
}

func TestOnlyAFetchedReleaseGetsACache(t *testing.T) {
	dir, own := t.TempDir(), t.TempDir()
	t.Setenv(Variable, dir)
	fetched, linked := fakeRelease(t, filepath.Join(dir, "4.4.0")), filepath.Join(dir, "4.3.0")
	if err := os.Symlink(own, linked); err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string]bool{fetched: true, linked: false, own: false} {
		if got := (Home{Folder: folder}).IsStored(); got != want {
			t.Errorf("IsStored of %s = %v, want %v", folder, got, want)
		}
	}
}
