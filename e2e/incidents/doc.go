// Package incidents runs the example incidents, and the files of earlier releases.
package incidents
