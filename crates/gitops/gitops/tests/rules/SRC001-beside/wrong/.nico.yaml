conventions:
  sourceBesideRelease: true
