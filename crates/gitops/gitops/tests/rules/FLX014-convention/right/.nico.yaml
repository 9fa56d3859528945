conventions:
  path: ./apps/{namespace}/{name}/**
