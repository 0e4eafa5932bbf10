package provider

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/principal"
)

const javaPackage = "org.apache.kafka.common.config.provider."

// configure makes the provider whose properties begin with prefix.
func configure(properties map[string]string, prefix string) (source, *Problem) {
	class, param := properties[prefix+"class"], prefix+"param.allowed.paths"
	var s source
	var err error
	switch class {
	case javaPackage + "EnvVarConfigProvider":
		param = prefix + "param.allowlist.pattern"
		pattern, given := properties[param]
		if !given {
			pattern = ".*"
		}
		s, err = environment(pattern)
	case javaPackage + "FileConfigProvider":
		s, err = within(properties[param], fromFile)
	case javaPackage + "DirectoryConfigProvider":
		s, err = within(properties[param], fromDirectory)
	default: // harmless until a value needs it
		s = func(string, string) (string, error) {
			return "", fmt.Errorf("the class %q is not supported (allowed: EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider of %s); "+
				"give the value itself", class, strings.TrimSuffix(javaPackage, "."))
		}
	}
	if err != nil {
		return nil, &Problem{param, err}
	}
	return s, nil
}

func environment(allowlist string) (source, error) {
	allowed, err := principal.CompileWhole(allowlist)
	if err != nil {
		return nil, err
	}
	return func(path, key string) (string, error) {
		value, set := os.LookupEnv(key)
		switch {
		case path != "":
			return "", errors.New("EnvVarConfigProvider takes neither a path nor a default: write ${PROVIDER:VARIABLE}")
		case !allowed.MatchString(key):
			return "", absentError("the variable does not match allowlist.pattern")
		case !set:
			return "", absentError("the variable is not set")
		}
		return value, nil
	}, nil
}

// within limits a source to allowed.paths. Symbolic links are followed before paths are compared.
func within(list string, read source) (source, error) {
	var allowed []string
	for dir := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		if list == "" {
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
		if list == "" {
			return read(path, key)
		}
		target, err := realPath(path)
		if err != nil || !slices.ContainsFunc(allowed, func(dir string) bool { return strings.HasPrefix(target+"/", dir) }) {
			return "", absentError("the path does not exist within allowed.paths")
		}
		return read(target, key)
	}, nil
}

// realPath resolves links before it applies "..", which [filepath.Abs] would not.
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

// fromFile reads a key of a properties file in UTF-8.
func fromFile(path, key string) (string, error) {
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

// fromDirectory reads a whole file of a directory, with its line end.
func fromDirectory(path, key string) (string, error) {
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
