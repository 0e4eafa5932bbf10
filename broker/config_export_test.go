package broker

import "reflect"

// PropertyNames lists the properties that the broker reads.
func PropertyNames() []string {
	var names []string
	for _, t := range []reflect.Type{reflect.TypeFor[properties](), reflect.TypeFor[listenerProperties]()} {
		for _, p := range listProperties(t) {
			names = append(names, p.name)
		}
	}
	return names
}
