package topology

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/kafkahome"
)

// App is the application that each client of a group is.
type App struct {
	Name       string // such as java-consumer
	Real       bool   // the library runs, not a model of it
	Subscribe  bool   // consumers join their group; Real is then set
	Version    string // of Kafka's Java client; "": the default
	GroupID    string // of a consumer
	Properties map[string]string
	// Places has the position of the key version, and of each property as properties.KEY.
	Places map[string]Position
}

// Java reports whether the application uses Kafka's Java client. The others use librdkafka.
func (a *App) Java() bool { return strings.HasPrefix(a.Name, "java-") }

// Consumer reports whether the application consumes. The others produce.
func (a *App) Consumer() bool { return strings.HasSuffix(a.Name, "-consumer") }

// clientApp resolves the key app and the keys that need it, and sets the behaviour that it implies.
func (r *resolver) clientApp(path string, f *FileClients, c *Clients) {
	given := func(keys map[string]bool, problem func(key string)) {
		for _, key := range inFileOrder(r, path, keys) {
			if keys[key] || r.written(path+"."+key) {
				problem(key)
			}
		}
	}
	if f.App == "" && !r.written(path+".app") {
		given(map[string]bool{
			"real": f.Real != "", "version": f.Version != "", "group": f.Group != "", "properties": len(f.Properties) > 0, "subscribe": f.Subscribe != "",
		}, func(key string) { r.at(path+"."+key, "%s needs the key app, such as app: java-consumer", key) })
		return
	}
	r.among(path+".app", "app", f.App, []string{"java-producer", "java-consumer", "librdkafka-producer", "librdkafka-consumer"})
	given(map[string]bool{"behaviour": f.Behaviour != "", "reconnect": f.Reconnect != FileReconnect{}, "software": f.Software != "", "push": len(f.Push) > 0},
		func(key string) { r.at(path+"."+key, "the library of app decides %s: remove it, or remove app", key) })
	given(map[string]bool{"setup-timeout": f.SetupTimeout != "", "request-timeout": f.RequestTimeout != ""}, func(key string) {
		r.at(path+"."+key, "%s is for groups without app: set the library's own config under properties", key)
	})
	given(map[string]bool{"lifetime": f.Lifetime != "", "protocol": f.Protocol != "", "reauthenticate": f.Reauthenticate != "", "acks": f.Acks != ""},
		func(key string) {
			r.at(path+"."+key, "%s is for groups without app: replace app by keys such as behaviour: produce and reconnect: java", key)
		})
	a := &App{Name: f.App, Version: f.Version, Properties: texts(f.Properties), Places: map[string]Position{"version": r.position(path + ".version")}}
	for key := range a.Properties {
		a.Places["properties."+key] = r.position(path + ".properties." + key)
	}
	c.App, c.Behaviour = a, "produce"
	if a.Consumer() {
		c.Behaviour, a.GroupID = "consume", cmp.Or(f.Group, c.Name)
		r.short(path+".group", "group", f.Group)
	} else if f.Group != "" {
		r.at(path+".group", "group is the group.id of a consumer, and has no effect with app %s", a.Name)
	}
	r.appLibrary(path, f, a)
	r.appSubscribe(path, f, a)
}

// appSubscribe resolves the key subscribe.
func (r *resolver) appSubscribe(path string, f *FileClients, a *App) {
	at := path + ".subscribe"
	if f.Subscribe == "" && !r.written(at) {
		return
	}
	var err error
	a.Subscribe, err = strconv.ParseBool(string(f.Subscribe))
	switch {
	case err != nil:
		r.at(at, "invalid subscribe %.100q: want true or false", f.Subscribe)
	case !a.Consumer():
		r.at(at, "subscribe is for consumers, and has no effect with app %s", a.Name)
	case a.Subscribe && f.Real != "" && !a.Real:
		r.at(at, "a model cannot join a group: remove real: false")
	}
	a.Real = a.Real || a.Subscribe
}

// appLibrary resolves the keys real and version.
func (r *resolver) appLibrary(path string, f *FileClients, a *App) {
	var err error
	if f.Real != "" || r.written(path+".real") {
		if a.Real, err = strconv.ParseBool(string(f.Real)); err != nil {
			r.at(path+".real", "invalid real %.100q: want true or false", f.Real)
		}
	}
	if f.Version == "" && !r.written(path+".version") {
		return
	}
	if !a.Java() {
		r.at(path+".version", "version chooses a release of the Java client: %s uses the installed confluent-kafka", a.Name)
	} else if a.Version, err = kafkahome.ParseVersion(f.Version); err != nil {
		r.at(path+".version", "%v", err)
	}
}
