package provider

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

const javaPackage = "org.apache.kafka.common.config.provider."

// newSource creates the provider whose properties start with the given prefix, such as "config.providers.env.". It
// returns a Problem if the provider's allowlist or allowed paths are invalid.
func newSource(properties map[string]string, prefix string) (source, *Problem) {
	class := properties[prefix+"class"]
	paramKey := prefix + "param.allowed.paths"
	var providerSource source
	var err error
	switch class {
	case javaPackage + "EnvVarConfigProvider":
		paramKey = prefix + "param.allowlist.pattern"
		pattern, hasPattern := properties[paramKey]
		if !hasPattern {
			pattern = ".*"
		}
		providerSource, err = newEnvSource(pattern)
	case javaPackage + "FileConfigProvider":
		providerSource, err = restrictToPaths(properties[paramKey], readFromFile)
	case javaPackage + "DirectoryConfigProvider":
		providerSource, err = restrictToPaths(properties[paramKey], readFromDirectory)
	default: // an unsupported class is an error only if a value refers to it
		providerSource = func(string, string) (string, error) {
			return "", fmt.Errorf("the class %q is not supported (allowed: EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider of %s); "+
				"give the value itself", class, strings.TrimSuffix(javaPackage, "."))
		}
	}
	if err != nil {
		return nil, &Problem{paramKey, err}
	}
	return providerSource, nil
}

// newEnvSource returns a source that reads environment variables. The allowlist is a regular expression that a
// variable's whole name must match.
func newEnvSource(allowlist string) (source, error) {
	allowed, err := principal.CompileWhole(allowlist)
	if err != nil {
		return nil, err
	}
	return func(path, key string) (string, error) {
		value, isSet := os.LookupEnv(key)
		switch {
		case path != "":
			return "", errors.New("EnvVarConfigProvider takes neither a path nor a default: write ${PROVIDER:VARIABLE}")
		case !allowed.MatchString(key):
			return "", absentError("the variable does not match allowlist.pattern")
		case !isSet:
			return "", absentError("the variable is not set")
		}
		return value, nil
	}, nil
}

// restrictToPaths returns a source that calls the read function only for paths within the comma-separated directories
// of allowed.paths. An empty list allows every path, but a reference must have a path. Symbolic links are followed
// before paths are compared. It returns an error if a listed directory is relative or does not exist.
func restrictToPaths(allowedPaths string, read source) (source, error) {
	var allowed []string
	for dir := range strings.SplitSeq(strings.TrimRight(allowedPaths, ","), ",") {
		if allowedPaths == "" {
			break
		}
		if !filepath.IsAbs(dir) {
			return nil, fmt.Errorf("the path %q is not absolute", dir)
		}
		target, err := filepath.EvalSymlinks(filepath.Clean(dir))
		if err != nil {
			return nil, fmt.Errorf("the path %q does not exist", dir)
		}
		allowed = append(allowed, strings.TrimSuffix(target, "/")+"/")
	}
	return func(path, key string) (string, error) {
		if path == "" {
			return "", absentError("it has no path: write ${PROVIDER:PATH:KEY}")
		}
		if allowedPaths == "" {
			return read(path, key)
		}
		target, err := realPath(path)
		containsTarget := func(dir string) bool { return strings.HasPrefix(target+"/", dir) }
		if err != nil || !slices.ContainsFunc(allowed, containsTarget) {
			return "", absentError("the path does not exist within allowed.paths")
		}
		return read(target, key)
	}, nil
}

// realPath returns the absolute path without symbolic links. Unlike [filepath.Abs], it resolves links before it applies
// "..".
func realPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		dir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = dir + "/" + path
	}
	return filepath.EvalSymlinks(path)
}

// readFromFile returns the value of a key in a UTF-8 properties file.
func readFromFile(path, key string) (string, error) {
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return "", err
	}
	properties, err := javaprops.ParseUTF8(path, content)
	if err != nil {
		return "", err
	}
	if value, ok := properties[key]; ok {
		return value, nil
	}
	if _, ok := properties["\ufeff"+key]; ok {
		return "", absentError("the file's byte order mark is part of its first key; save the file without the mark")
	}
	return "", absentError("the file has no such key")
}

// readFromDirectory returns the whole content of a file, including any final newline. The path is the directory, and
// the key is the file's name, which must not contain a slash.
func readFromDirectory(path, key string) (string, error) {
	file := path + "/" + key
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() || strings.Contains(key, "/") {
		return "", absentError("the directory has no such file")
	}
	content, err := javaprops.ReadFile(file)
	if err == nil && !utf8.Valid(content) {
		return "", fmt.Errorf("%s is not valid UTF-8", file)
	}
	return string(content), err
}
