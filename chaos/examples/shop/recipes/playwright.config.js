module.exports = {
  testMatch: '*.playwright.js',
  // A retry would hide a failure from the lab. The lab also starts the project, so there is no `webServer`.
  retries: 0,
  reporter: 'line',
  use: {
    baseURL: process.env.LAB_URL ?? 'http://127.0.0.1:8088',
    // Without this variable, Playwright uses the browser of `npx playwright install`.
    launchOptions: { executablePath: process.env.CHROMIUM },
  },
};
