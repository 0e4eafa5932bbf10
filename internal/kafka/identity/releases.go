package identity

import "github.com/twmb/franz-go/pkg/kmsg"

// The tables below describe releases 0.1.0 to 0.3.0, which send no marker. They do not follow the broker's API table.

type versions struct{ min, max int16 }

// fixedAPIs are served by the broker itself, so every mode lists exactly these versions.
func fixedAPIs() map[int16]versions {
	return map[int16]versions{
		17: {0, 1}, 18: {0, 5}, 29: {1, 3}, 30: {1, 3}, 31: {1, 3}, 34: {1, 2}, 36: {0, 2}, 48: {0, 1}, 49: {0, 1}, 50: {0, 0},
		51: {0, 0}, 55: {0, 2}, 57: {0, 2}, 60: {0, 2}, 64: {0, 0},
	}
}

// engineAPIs need the engine. A proxy broker lists only those of these versions that its upstream cluster has.
func engineAPIs() map[int16]versions {
	return map[int16]versions{
		0: {0, 13}, 1: {4, 18}, 2: {1, 11}, 3: {0, 13}, 8: {2, 10}, 9: {1, 10}, 10: {0, 6}, 11: {0, 9}, 12: {0, 4}, 13: {0, 5},
		14: {0, 5}, 15: {0, 6}, 16: {0, 5}, 19: {2, 7}, 20: {1, 6}, 21: {0, 2}, 22: {0, 5}, 23: {2, 4}, 24: {0, 3}, 25: {0, 4},
		26: {0, 5}, 28: {0, 6}, 32: {1, 4}, 33: {0, 2}, 35: {1, 5}, 37: {0, 3}, 42: {0, 2}, 43: {0, 2}, 44: {0, 1}, 45: {0, 1},
		46: {0, 0}, 47: {0, 0}, 61: {0, 0}, 65: {0, 0}, 66: {0, 2}, 68: {0, 1}, 69: {0, 1}, 74: {0, 1}, 75: {0, 0}, 76: {1, 1},
		77: {1, 1}, 78: {1, 2}, 79: {1, 2}, 90: {0, 1}, 91: {0, 0}, 92: {0, 0},
	}
}

// brokerlab.apis.enable lists all of these keys, or none.
const (
	firstPrivateKey = 10001
	lastPrivateKey  = 10008
)

// isUnmarkedRelease reports whether a release lists exactly these APIs in some configuration. Apache Kafka never does, because it
// also lists APIs that brokerlab lacks, such as WriteTxnMarkers and the delegation token APIs.
func isUnmarkedRelease(listed []kmsg.ApiVersionsResponseApiKey) bool {
	missing := fixedAPIs()
	engine := engineAPIs()
	private := 0
	movable := 0 // ListClientConnections, and PushConfig if there is a policy; configs can give them any free key
	for _, api := range listed {
		got := versions{api.MinVersion, api.MaxVersion}
		fixed, isFixed := missing[api.ApiKey]
		widest, needsEngine := engine[api.ApiKey]
		switch {
		case isFixed:
			if got != fixed {
				return false
			}
			delete(missing, api.ApiKey)
		case needsEngine:
			if got.min < widest.min || got.max > widest.max {
				return false
			}
		case got != versions{0, 0}:
			return false
		case api.ApiKey >= firstPrivateKey && api.ApiKey <= lastPrivateKey:
			private++
		default:
			movable++
		}
	}
	allOrNoPrivate := private == 0 || private == lastPrivateKey-firstPrivateKey+1
	oneOrTwoMovable := movable == 1 || movable == 2
	return len(missing) == 0 && allOrNoPrivate && oneOrTwoMovable
}
