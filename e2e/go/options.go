package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

func (given options) text(key string, otherwise string) string {
	if value, found := given[key]; found {
		return value
	}
	return otherwise
}

func (given options) number(key string, otherwise int) int {
	value, found := given[key]
	if !found {
		return otherwise
	}
	number, err := strconv.Atoi(value)
	if err != nil {
		panic(err)
	}
	return number
}

// within returns the options that start with a prefix, without it.
func (given options) within(prefix string) options {
	found := options{}
	for key, value := range given {
		if name, has := strings.CutPrefix(key, prefix); has {
			found[name] = value
		}
	}
	return found
}

func (given options) namesrv() []string {
	return strings.Split(given["namesrv"], ";")
}

// credentials are empty without `accessKey`, and the client then signs nothing.
func (given options) credentials() primitive.Credentials {
	return primitive.Credentials{AccessKey: given["accessKey"], SecretKey: given["secretKey"]}
}

// standardErrorLogger keeps the client's warnings and errors, and drops the rest.
type standardErrorLogger struct{}

func (standardErrorLogger) Debug(string, map[string]interface{}) {}
func (standardErrorLogger) Info(string, map[string]interface{})  {}
func (standardErrorLogger) Warning(text string, fields map[string]interface{}) {
	fmt.Fprintln(os.Stderr, "warning", text, fields)
}
func (standardErrorLogger) Error(text string, fields map[string]interface{}) {
	fmt.Fprintln(os.Stderr, "error", text, fields)
}
func (standardErrorLogger) Fatal(text string, fields map[string]interface{}) {
	fmt.Fprintln(os.Stderr, "fatal", text, fields)
}
func (standardErrorLogger) Level(string)            {}
func (standardErrorLogger) OutputPath(string) error { return nil }
