package serverconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// IsDerivedNumber reports whether a key of [File.Fields] has a number that follows from other fields and their variables.
func IsDerivedNumber(key string) bool {
	return slices.Contains([]string{HeapKey, NofileKey, MemoryKey, BrokersKey}, key)
}

// derivedFields returns what is no secret, but hides in a secret's value or behind a variable. A value may be empty.
func (f *File) derivedFields() map[string]Setting {
	r := &f.resources
	all := map[string]Setting{
		HeapKey:    f.heap(),
		NofileKey:  f.limitSetting(r.Descriptors, strconv.FormatInt(r.Descriptors.Value, 10)),
		BrokersKey: f.brokers,
	}
	for key, s := range f.Settings {
		prefix, isJAAS := strings.CutSuffix(key, "sasl.jaas.config")
		if !isJAAS {
			continue
		}
		prefix = strings.TrimPrefix(prefix, "listener.name.")
		all[strings.TrimSuffix("login-user."+prefix, ".")] = fromJAAS(s, loginUser)
		if listener, isPlain := strings.CutSuffix(prefix, "plain."); isPlain {
			users := fromJAAS(s, plainUserNames)
			users.Value = cmp.Or(users.Value, "unreadable")
			all[strings.TrimSuffix("plain-users."+listener, ".")] = users
		}
	}
	if f.Container != nil {
		maps.Copy(all, f.behindVariables())
	}
	return all
}

// fromJAAS returns the names that a function finds in a JAAS config. The value is "" if the config is not valid.
func fromJAAS(s Setting, names func([]jaas.LoginModule) string) Setting {
	read := func(config string) string {
		if config == container.Placeholder {
			return config
		}
		// A password, or further options, may be a variable without quotes.
		modules, err := jaas.Parse(strings.NewReplacer("="+container.Placeholder, "=x", " "+container.Placeholder, "").Replace(config))
		if err != nil {
			return ""
		}
		return names(modules)
	}
	found := Setting{Value: read(s.Value), Template: read(s.Template), Where: s.Where, FromDotEnv: s.FromDotEnv}
	if s.Value == container.Placeholder && s.Template != "" {
		found.Value = found.Template
	}
	return found
}

func plainUserNames(modules []jaas.LoginModule) string {
	return cmp.Or(strings.Join(slices.Sorted(maps.Keys(jaas.PlainUsers(modules))), ","), "none")
}

// loginUser returns the user as whom a broker logs in to the others, or "".
func loginUser(modules []jaas.LoginModule) string {
	if len(modules) == 0 {
		return ""
	}
	return cmp.Or(modules[0].Options["username"], modules[0].Options["principal"])
}

var (
	imageTag = regexp.MustCompile(`:([\w.-]+)(@.*)?\z`)
	// variableName matches a reference to a variable, but not a dollar sign inside a password.
	variableName = regexp.MustCompile(`(?:\A|[^$])\$\{(\w+)|(?:\A|[^\w$])\$([A-Z_][A-Z0-9_]*)\b`)
)

// behindVariables returns the image's tag and the memory limit of a Compose service if a variable gives them, and the
// names of the variables of its configs.
func (f *File) behindVariables() map[string]Setting {
	all := map[string]Setting{}
	if image := f.Container.Image; image.Template != "" {
		tag := container.Placeholder
		if m := imageTag.FindStringSubmatch(image.Value); m != nil {
			tag = m[1]
		}
		all[ReleaseKey] = Setting{Value: tag, Where: place(image), FromDotEnv: image.FromDotEnv, Template: container.Placeholder}
	}
	if f.Container.Memory.Template != "" {
		all[MemoryKey] = f.limitSetting(f.resources.Memory, textfmt.JavaBytes(f.resources.Memory.Value))
	}
	var names []string
	for _, key := range slices.Sorted(maps.Keys(f.Settings)) {
		for _, m := range variableName.FindAllStringSubmatch(f.BeforeInterpolation(key), -1) {
			names = append(names, m[1]+m[2])
		}
	}
	all["variables"] = Setting{Value: strings.Join(names, ","), Where: f.Name}
	return all
}
