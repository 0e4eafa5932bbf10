// Package dynamicconfig implements Kafka's rules for altering broker configs at runtime: which configs may be altered,
// at which level and to which values, and which constraints hold between them. Error messages match those of Kafka 4.4,
// including their mistakes.
//
// A change is validated in Kafka's order. [CheckNames] checks the names and types of one resource's configs, and
// [Change.Check] then checks the resulting complete configuration. Checks that need a running broker, such as whether a
// key store opens or a port is free, are left to the broker. The package neither stores nor applies configs.
package dynamicconfig
