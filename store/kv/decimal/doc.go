// Package decimal adds to numbers that are stored as text, in the same way for all engines.
//
// It accepts only the format of strconv.FormatInt, without plus sign, leading zeros or spaces.
// Redis accepts the same.
package decimal
