app: "${APP}"
components:
  web:
    module: .
    process: true
    volume: /data
    http: "/${APP}"
    capability: {blob: [blob:read]}
