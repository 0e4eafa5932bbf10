package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// pythonProgram returns a build function for programs/<name>/client.py. The program runs in a virtual environment that
// has the packages of programs/requirements.txt.
func pythonProgram(name string) func(*buildEnv) ([]string, error) {
	return func(env *buildEnv) ([]string, error) {
		if err := env.install("venv"); err != nil {
			return nil, err
		}
		return []string{filepath.Join(env.cacheDir, "venv", "bin", "python"), filepath.Join(env.sourceDir, name, "client.py")}, nil
	}
}

// nodeProgram returns a build function for programs/<name>/client.js. The program runs with the packages of
// programs/kafkajs/package-lock.json.
func nodeProgram(name string) func(*buildEnv) ([]string, error) {
	return func(env *buildEnv) ([]string, error) {
		if err := env.install("node_modules"); err != nil {
			return nil, err
		}
		modules := "NODE_PATH=" + filepath.Join(env.cacheDir, "node_modules")
		return []string{"env", modules, "node", filepath.Join(env.sourceDir, name, "client.js")}, nil
	}
}

// install runs scripts/clients.sh, once per test run, to fetch missing packages into build/clients. It returns an
// unavailableError if the subdirectory dirName is still missing afterwards.
func (env *buildEnv) install(dirName string) error {
	env.registryOnce.Do(func() {
		if out, err := runBuild(repoRoot(), nil, "scripts/clients.sh"); err != nil {
			env.registryErr = fmt.Errorf("install clients: %w\n%s", err, out)
		}
	})
	if env.registryErr != nil {
		return env.registryErr
	}
	if _, err := os.Stat(filepath.Join(env.cacheDir, dirName)); err == nil {
		return nil
	}
	reason, err := os.ReadFile(filepath.Join(env.cacheDir, dirName+".why"))
	if err != nil {
		return fmt.Errorf("scripts/clients.sh made neither %s nor a reason: %w", dirName, err)
	}
	return unavailableError{"cannot install its packages: " + strings.TrimSpace(string(reason))}
}
