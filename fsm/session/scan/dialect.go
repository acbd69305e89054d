package scan

// Dialect is the syntax of paths and shapes in one cluster version. Each field turns off a form that earlier versions
// lack, so that their log entries replay with the same errors. The zero Dialect is the latest.
type Dialect struct {
	NoJWT        bool // @jwt is an unknown format
	NoEnvelopes  bool // @data is an unknown format
	NoShapeLists bool // a shape has no alternatives
}
