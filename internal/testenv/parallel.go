package testenv

import "flag"

// RunEightAtOnce lets eight parallel tests run at once, however few CPUs there are. It is for the TestMain of a package
// whose tests mostly wait. It changes nothing if the user gave -parallel, or -fuzz, whose workers that flag counts too.
func RunEightAtOnce() {
	flag.Parse() //nolint:revive // it is part of TestMain
	chosen := false
	flag.Visit(func(f *flag.Flag) { chosen = chosen || f.Name == "test.parallel" || f.Name == "test.fuzz" })
	if chosen {
		return
	}
	// Ginkgo exits if it finds the flag among those that were set. flag.Set would put it there.
	_ = flag.Lookup("test.parallel").Value.Set("8") // a valid number cannot fail
}
